import Multiformats
import ShardPlanner

/// Uploads whose blocks arrive in several streams (RFC 0043).
extension PinsetState {
    /// The open streams that have joined an upload, by ID.
    package func streams(of id: UploadID) -> [UploadRecord] {
        guard uploads[id]?.lease?.group == id else { return [] }
        return openUploads.compactMap { uploads[$0] }.filter { $0.leader == id }
            .sorted { $0.id < $1.id }
    }

    /// The uploads whose sealed shards a successor of this one takes over.
    package func writers(of id: UploadID) -> [UploadID] {
        (uploads[id]?.predecessors ?? []) + [id] + streams(of: id).map(\.id)
    }

    /// The shards of `writers(of:)` whose dag-pb blocks are all leaves.
    package func leafShards(of id: UploadID) -> Set<CID> {
        let streams = writers(of: id).filter { uploads[$0]?.storesOnlyLeaves == true }
        return Set(streams.flatMap(ownShards(of:)).compactMap { $0 })
    }

    mutating func noteNodes(inStream id: UploadID) throws(Refusal) {
        guard try openRecord(id).leader != nil else { throw .wrongPurpose(of: id) }
        uploadTable.update(id) { $0.lease?.hasNodes = true }
    }

    mutating func join(_ id: UploadID, _ options: UploadOptions, leader leaderID: UploadID)
        throws(Refusal)
    {
        let leader = try openRecord(leaderID)
        guard let lease = leader.lease, leader.leader == nil,
            leader.options.owner.map(currentOwner) == options.owner.map(currentOwner)
        else { throw .unknownUpload(leaderID) }
        guard options.purpose == .content, !options.reusesShards else {
            throw .wrongPurpose(of: id)
        }
        // The upload that completes the group lists all of them as its sources.
        guard writers(of: leaderID).count < Self.sourceLimit - 1 else {
            throw .badArgument(
                "upload \(leaderID) has reached its limit of \(Self.sourceLimit) streams; abort it")
        }
        _ = try openUpload(id, options)
        grantLease(to: id, seconds: lease.seconds)
        uploadTable.update(id) { $0.lease?.group = leaderID }
        uploadTable.update(leaderID) { $0.lease?.group = leaderID }
    }
}

import AsyncSupport
import IngestAPI
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner

/// Uploads that continue another one, or that have lost their coordinator (RFC 0040).
extension UploadMaker {
    /// The usable sealed shards of an upload that this owner can continue.
    package func shards(ofPredecessor id: UploadID, owner: String?) async throws -> InheritedShards
    {
        try await peer.driver.read { state in
            guard let upload = state.upload(id),
                upload.options.owner.map(state.currentOwner) == owner.map(state.currentOwner)
            else { throw UploadServiceError.notFound(id) }
            switch upload.coordinatorPhase {
            case .committed(let root, _): throw UploadServiceError.complete(id, root: root)
            case .aborted(let reason, _) where !upload.isOpen || upload.successor != nil:
                throw UploadServiceError.aborted(id, reason: reason)
            default: break
            }
            guard upload.isOpen, upload.lease != nil, upload.leader == nil else {
                throw UploadServiceError.notContinuable(id)
            }
            return InheritedShards(of: id, in: state)
        }
    }

    /// Passes the multihash keys of the blocks in these shards to `write`, 32 bytes each.
    package func listBlocks(
        in shards: InheritedShards, _ write: (ByteBuffer) async throws -> Void
    ) async throws {
        var shards = shards
        try await shards.readSections(with: bases.reader.shards, log: log) { _, sections in
            try await sections.forEachBatch { batch in
                var buffer = ByteBufferAllocator().buffer(capacity: 32 * batch.count)
                for section in batch {
                    buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: 32) { space in
                        section.key.write(to: space)
                        return 32
                    }
                }
                try await write(buffer)
            }
        }
    }

    /// The same as a `ShardListing`.
    package func listBlocksByShard(
        in shards: InheritedShards, _ write: (ByteBuffer) async throws -> Void
    ) async throws {
        var shards = shards
        try await shards.readSections(with: bases.reader.shards, log: log) { cid, sections in
            try await write(
                ByteBuffer(bytes: ShardListing.record(cid.multihashKey32, byteCount: 0)))
            try await sections.forEachBatch { batch in
                let records = batch.flatMap { ShardListing.record($0.key, byteCount: $0.byteCount) }
                try await write(ByteBuffer(bytes: records))
            }
        }
    }

    /// Releases the shards of an upload that have these keys, and waits briefly for their space.
    package func releaseShards(_ keys: Set<Key32>, of id: UploadID) async throws {
        let cids = try await peer.driver.read { state in
            Set(state.writtenShards(of: id).compactMap(\.self))
                .filter { keys.contains($0.multihashKey32) }.sorted()
        }
        try await peer.driver.perform(.lease(.releaseShards(id, cids)))
        let deadline = ContinuousClock.now + .seconds(20)
        try await Backoff(first: .milliseconds(20), limit: .seconds(1)).wait {
            try await peer.driver.read { state in
                let down = state.downPeers
                return ContinuousClock.now > deadline
                    || state.holders.allSatisfy {
                        $0.droppingByteCount == 0 || down.contains($0.peer)
                    }
            }
        }
    }

    /// Aborts an upload without its coordinator, if that is down or has been fenced off.
    ///
    /// - Returns: `false` if the coordinator is to abort it.
    package func discardIfWaiting(_ id: UploadID, reason: String) async throws -> Bool {
        let isWaiting = try await peer.driver.read { $0.upload(id).flatMap($0.waitingSince) != nil }
        guard isWaiting else { return false }
        try await peer.driver.perform(.lease(.discard(id, reason: reason, waitingSince: nil)))
        return true
    }

    /// Gives up this peer's part in an upload. Its sealed shards stay if another can continue it.
    func abandon(_ id: UploadID, reason: String) async throws {
        guard let upload = try await record(of: id), upload.isWritable else { return }
        try await peer.driver.performUnlessEnded(upload.abandonment(reason: reason))
    }

    func inheritedBlocks(of id: UploadID, owner: String?) async throws -> InheritedBlocks {
        try await InheritedBlocks(
            shards(ofPredecessor: id, owner: owner), peer: peer, reader: bases.reader.shards)
    }

    /// - Throws: `BaseError.changed` unless all of the shards can be read again.
    func inheritedBlocks(of selection: InheritedSelection) async throws -> InheritedBlocks {
        let shards = try await peer.driver.read { try InheritedShards(selection, in: $0) }
        let blocks = try await InheritedBlocks(shards, peer: peer, reader: bases.reader.shards)
        guard blocks.selection == selection else { throw BaseError.changed }
        return blocks
    }
}

import Multiformats
import ShardPlanner

/// An upload that is opened in advance, with a reservation for the next write of its coordinator.
///
/// It has a policy, but no owner, dataset, base or source. The write gives it those with its `FinalSeal`.
package struct SpareUpload: Equatable, Sendable {
    package var id: UploadID
    /// To reserve on each holder.
    package var byteCount: Int

    package init(id: UploadID, byteCount: Int) {
        self.id = id
        self.byteCount = byteCount
    }
}

extension UploadOptions {
    /// Whether a write with these options can take over a spare upload. Its manifest stays the same.
    package func mayAdopt(_ spare: UploadOptions) -> Bool {
        mayUseSpare && spare.role == .spare && policy == spare.policy
            && coordinator == spare.coordinator
    }

    /// A spare upload does not hold the base, so only an edit can have one: it can start over.
    package var mayUseSpare: Bool {
        purpose == .content && shardLimitByteCount != nil
            && (base == nil || request?.isEdit == true)
    }
}

extension PinsetState {
    /// A spare upload reserves at most one part in this many of a holder's free space.
    private static let spareSpaceDivisor = 32

    /// The spare uploads that have a reservation on one of these holders.
    package func spareUploads(on holders: Set<PeerID>) -> [UploadRecord] {
        allOpenUploads.filter { upload in
            upload.options.role == .spare
                && reservations(of: upload.id).contains { !holders.isDisjoint(with: $0.peers) }
        }
    }

    /// The holders that can receive new shards, ascending.
    package var reliableHolders: [PeerID] { sortedPeers.filter { peers[$0]?.isReliable == true } }

    /// The options of the spare upload that follows a write.
    func spareOptions(following other: UploadOptions) -> UploadOptions {
        var options = UploadOptions(
            name: "", policy: other.policy, shardLimitByteCount: other.shardLimitByteCount,
            coordinator: other.coordinator)
        options.request = ClaimRequest()
        options.request?.isUnlisted = true
        options.request?.refusesWeakerPlacement =
            refinesWeakerPlacement && other.request?.refusesWeakerPlacement == true
        return options
    }

    /// - Returns: `nil` if the next write must open its own upload.
    func place(_ spare: SpareUpload, like options: UploadOptions) -> Reservation? {
        guard options.mayUseSpare, uploads[spare.id] == nil, spare.byteCount >= 1,
            // That write then gets the refusal.
            let reservation = try? place(
                spare.id, number: 0, byteCount: spare.byteCount,
                with: spareOptions(following: options))
        else { return nil }
        let hasSpace = reservation.peers.allSatisfy {
            (peers[$0]?.freeByteCount ?? 0) / Self.spareSpaceDivisor >= spare.byteCount
        }
        return hasSpace ? reservation : nil
    }

    func checkAdoption(of spare: UploadRecord, with options: UploadOptions) throws(Refusal) {
        guard options.mayAdopt(spare.options), options.shardLimitByteCount ?? 0 >= 1 else {
            throw .wrongPurpose(of: spare.id)
        }
        if let base = options.base, !canBeBase(base) { throw .baseUnavailable(base) }
        try checkSources(options.sources)
        try checkRequest(of: options)
    }

    mutating func adopt(_ id: UploadID, with options: UploadOptions) {
        var owned = options
        owned.owner = options.owner.map(currentOwner)
        let sourceLayers = options.sources.flatMap(layers(of:))
        let baseLayers = options.base.flatMap { stacks[$0]?.layers } ?? []
        uploadTable.update(id) {
            $0.options = owned
            $0.stackedBaseLayers = baseLayers
            $0.sourceLayers = sourceLayers
        }
    }
}

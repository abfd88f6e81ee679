import Multiformats
import ShardPlanner

/// Some claims on one root as of one position in the log.
///
/// From cluster version 4 on, a root's record holds its oldest claims and lists the IDs of the others,
/// each of which has a record of its own. IDs only grow, so a claim can move into the root's record,
/// but never out of it.
package struct SequencedClaims: Equatable, Sendable {
    package var catalog: SavedCatalog
    package var sequence: LogIndex
    /// The cluster time at that position.
    package var time: LogTime
    /// One for each dataset whose newest version is among the claims.
    package var draftBounds: [DraftBounds]

    /// The content of a claim's own record; `nil` if the state has no such claim.
    package init?(_ id: UploadID, in state: PinsetState) {
        guard state.rules.separatesClaimRecords, let claim = state.claim(recordedAs: id) else {
            return nil
        }
        self.init([claim], in: state)
    }

    init(_ claims: [Claim], in state: PinsetState) {
        catalog = SavedCatalog(claims, in: state)
        sequence = state.appliedIndex
        time = state.logTime
        let ids = Set(claims.map(\.id))
        draftBounds = catalog.datasets.filter { dataset in
            state.version(.latest, of: dataset.id, in: .pinnedOrRemoved).map { ids.contains($0.id) }
                ?? false
        }.map { DraftBounds(of: $0.id, in: state) }
    }

    /// Claims that a recovery has merged.
    package init(_ catalog: SavedCatalog, at sequence: LogIndex, time: LogTime) {
        (self.catalog, self.sequence, self.time, draftBounds) = (catalog, sequence, time, [])
    }

    /// The claims that a root's record holds; `nil` before cluster version 3.
    package init?(_ pin: SequencedPin) {
        guard let saved = pin.pin.catalog else { return nil }
        (catalog, sequence, time, draftBounds) = (saved, pin.sequence, pin.time, pin.draftBounds)
    }

    package var encoded: [UInt8] {
        var fields = FieldWriter()
        fields.put("sequence", sequence)
        fields.put("time", time)
        fields.put("catalog", catalog)
        fields.put("drafts", nonEmpty: draftBounds)
        return fields.wire.encoded
    }

    package init(decoding bytes: [UInt8], root: CID) throws(WireError) {
        var fields = try FieldReader(try Wire.decode(bytes), "saved claim")
        sequence = try fields.take("sequence")
        time = try fields.take("time")
        catalog = try fields.take("catalog")
        draftBounds = try fields.takeOptional("drafts") ?? []
        try fields.finish()
        guard catalog.describes(root), catalog.claims.count == 1, catalog.otherClaims.isEmpty else {
            throw .badValue(what: "saved claim")
        }
    }
}

extension ClaimID {
    /// The letters `clai`.
    private static let recordMark: UInt64 = 0x636C_6169

    /// `nil` for the ID of any other record.
    init?(record id: UploadID) {
        guard id.high >> 32 == Self.recordMark, let number = Int(exactly: id.low) else {
            return nil
        }
        self.init(rawValue: number)
    }

    /// The ID of the claim's own record. The root tells the claims of different clusters apart.
    package func recordID(on root: CID) -> UploadID {
        let digest = root.withDigest { $0.prefix(4).reduce(UInt64(0)) { $0 << 8 | UInt64($1) } }
        return UploadID(high: Self.recordMark << 32 | digest, low: UInt64(rawValue))
    }
}

extension PinsetState {
    package func hasClaimRecords(on root: CID) -> Bool { !separateClaims(on: root).isEmpty }

    /// The records of a root's claims that may have changed after a position in the log.
    ///
    /// - Parameter index: `nil` selects all.
    package func claimRecords(of root: CID, changedAfter index: LogIndex?) -> [UploadID] {
        let separate = separateClaims(on: root)
        guard rules.separatesClaimRecords, let first = separate.first else { return [] }
        guard let index, index >= catalog.loadedIndex, let crowd = catalog.crowdedRoots[root] else {
            return separate.map { $0.recordID(on: root) }
        }
        return crowd.claims(changedAfter: index).filter { $0 >= first }
            .map { $0.recordID(on: root) }
    }

    /// The claims that a root's record holds, with the IDs of the others.
    func recordedClaims(on root: CID) -> SequencedClaims {
        let others = rules.separatesClaimRecords ? separateClaims(on: root) : []
        let own = (catalog.claimsOfRoot[root] ?? []).dropLast(others.count).compactMap(claim)
        var saved = SequencedClaims(own.sorted { $0.isNewer(than: $1) }, in: self)
        saved.catalog.otherClaims = Array(others)
        return saved
    }

    /// The claim that has this record from cluster version 4 on. A state that a rebuild has left at
    /// version 3 keeps such a record, so that its deletion cannot race with the activation.
    func claim(recordedAs id: UploadID) -> Claim? {
        guard let claim = ClaimID(record: id).flatMap(claim),
            claim.id.recordID(on: claim.root) == id,
            let first = separateClaims(on: claim.root).first, claim.id >= first
        else { return nil }
        return claim
    }

    /// The claim's own record, or that of the claim which takes its place in the root's record.
    func claimRecord(endedByDeleting claim: Claim) -> UploadID? {
        separateClaims(on: claim.root).first.map { max($0, claim.id).recordID(on: claim.root) }
    }

    private func separateClaims(on root: CID) -> ArraySlice<ClaimID> {
        (catalog.claimsOfRoot[root] ?? []).dropFirst(CrowdedRoot.threshold)
    }
}

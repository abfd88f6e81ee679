import ClusterCore
import DatasetEditing
import PeerRuntime
import Pinset

/// Gives the versions of cluster version 3 the rows that their dataset's `AttributeTable` has.
extension AttributeStore {
    /// The table is unnecessary afterwards. Only the first version costs a pass over all of it.
    package func migrateVersions(of dataset: DatasetID) async throws {
        let claims = try await peer.driver.read { state in
            (state.versions(of: dataset) + state.versions(of: dataset, removed: true))
                .sorted { $0.isNewer(than: $1) }
        }
        var later: Claim?
        for claim in claims where claim.version?.attributes == nil {
            later = try await migrate(claim.id, from: later)
        }
    }

    /// The same version with attributes of its own, if it needs any and they are not lost.
    func migrated(_ claim: Claim?) async throws -> Claim? {
        guard let claim, claim.version?.attributes == nil else { return claim }
        do {
            return try await migrate(claim.id, from: nil) ?? claim
        } catch  where error.isDamage {
            let isLost = try await peer.driver.read { state in
                AttributeBasis(claim, isCurrent: false, in: state).stacks.contains {
                    !state.lostShards(ofLayout: $0).isEmpty
                }
            }
            guard isLost else { throw error }
            return claim
        }
    }

    /// - Parameter later: A version that has been migrated from the same table.
    /// - Returns: The version as it is afterwards; `nil` if it has been deleted.
    private func migrate(_ id: ClaimID, from later: Claim?) async throws -> Claim? {
        let (claim, basis) = try await peer.driver.read(.committed) { state in
            let claim = state.claim(id)
            return (claim, claim.flatMap { AttributeTable.Basis(of: $0, in: state) })
        }
        guard let claim, let basis else { return claim }
        let date = claim.createdAt.milliseconds
        let table = try await AttributeTable(basis, latestTime: Self.latestTime, in: self)
        let files = try await content(of: claim)
        let rows: @Sendable (EditPath) -> any ChangeSource = {
            table.rows(below: $0, of: claim.root, in: files)
        }
        var (changes, base) = (rows(.root), Base?.none)
        if let later, let attributes = later.version?.attributes,
            let paths = try await ChangedPaths(
                of: claim.root, in: files, since: later.root, in: content(of: later),
                keepsDirectories: true)
        {
            changes = ExpandedRows(paths, with: rows)
            base = Base(attributes: attributes, tree: try await tree(attributes, of: later))
        }
        var destination = try await destination(of: claim)
        // The table's space is freed afterwards.
        destination.options.request?.isRemoval = true
        var prepared = try await apply(changes, to: base, at: date, in: destination)
        prepared.change.attributes?.since =
            table.since == date ? nil : LogTime(clamping: table.since)
        do {
            try await prepared.ending {
                _ = try await peer.driver.settle(.catalog(.setAttributes(id, $0)))
            }
        } catch let refused as CommandRefused where refused.refusal == .catalog(.claimChanged) {
            // Another request or peer has migrated it, or it has been deleted.
        }
        try await peer.recorder.record(claim.root)
        return try await peer.driver.read { $0.claim(id) }
    }
}

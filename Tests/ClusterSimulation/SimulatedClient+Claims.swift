import Multiformats
import Pinset
import ShardPlanner

/// The jobs that address one claim or dataset, and must leave the other claims on its root alone.
extension SimulatedClient {
    private static let owners: [String?] = [nil, "ann", "bob"]
    /// The empty name makes a plain pin.
    private static let names = ["", "production", "staging"]
    private static let tags = ["stable", "tested"]

    func pickClaimant() -> (name: String, owner: String?) {
        (world.pick(Self.names), world.pick(Self.owners))
    }

    func runClaimJob(on claim: Claim) async throws {
        switch world.random(0...7) {
        case 0: try await perform(.removeClaims([claim.id], until: nil, keeping: []))
        case 1:
            try await perform(.removeClaims([claim.id], until: undoDeadline, keeping: []))
            try await restoreLater([claim])
        case 2:
            let change = makeChange(to: world.pick(world.scenario.redundancies))
            try await perform(.updateClaims([claim.id], change, mayRemove: true))
        case 3, 4: try await addClaim(on: claim.root)
        default:
            guard let dataset = claim.version?.dataset else { return }
            try await runDatasetJob(on: dataset, version: claim)
        }
    }

    /// Deletes one claim on a root, as retention would.
    func pruneClaim(on root: CID) async throws {
        guard let oldest = world.truth.claims(on: root).last else { return }
        try await perform(.removeClaims([oldest.id], until: nil, keeping: []))
    }

    private func runDatasetJob(on dataset: DatasetID, version: Claim) async throws {
        switch world.random(0...6) {
        case 0, 1: try await perform(.addTag(version.id, world.pick(Self.tags)))
        case 2: try await perform(.removeTag(dataset, world.pick(Self.tags)))
        case 3:
            var change = DatasetChange()
            change.pin = makeChange(to: world.pick(world.scenario.redundancies))
            try await perform(.changeDataset(dataset, change))
        case 4: try await perform(.renameDataset(dataset, world.pick(Self.names)))
        case 5: try await perform(.transferDataset(dataset, owner: world.pick(Self.owners)))
        default:
            let versions = world.truth.versions(of: dataset)
            try await perform(.removeDataset(dataset, until: undoDeadline))
            try await restoreLater(versions)
        }
    }

    private func addClaim(on root: CID) async throws {
        let (name, owner) = pickClaimant()
        let redundancy = world.truth.chosenByUser(world.pick(world.scenario.redundancies))
        var options = UploadOptions(
            name: name,
            policy: try AllocationPolicy(redundancy, userAllocations: allocations(for: redundancy)),
            shardLimitByteCount: nil, coordinator: world.anyAddress().id)
        options.owner = owner
        try await perform(.claimRoot(root, options, AddIntent(by: owner)))
    }

    /// Sometimes after the undo window has closed.
    private func restoreLater(_ claims: [Claim]) async throws {
        try await tasks.sleep(world.random(0...15_000), "undo")
        try await perform(.restoreClaims(claims.map(\.id)))
    }

    private func perform(_ command: CatalogCommand) async throws {
        try await perform(.catalog(command))
    }
}

extension AddIntent {
    /// An add that specifies its redundancy. Only a caller without an owner is an admin.
    init(by owner: String?) {
        self.init(isAdmin: owner == nil, setsReplicationMin: true, setsReplicationMax: true)
    }
}

import Multiformats
import Pinset
import ShardPlanner

/// The requests of clients. They use only versions that they can read.
extension OracleCluster {
    private static let names = ["a", "b", "c"]
    private static let intent = AddIntent(
        isAdmin: true, setsReplicationMin: false, setsReplicationMax: false,
        hasOnlyReachableBlocks: true)

    static var requests: [(name: String, weight: Int, run: (inout Self) throws -> Void)] {
        [
            ("add", 6, { try $0.add() }), ("edit", 8, { try $0.edit(committing: false) }),
            ("commit", 4, { try $0.edit(committing: true) }), ("write", 12, { try $0.write() }),
            ("discard", 2, { $0.discard() }), ("add again", 3, { try $0.addAgain() }),
            ("amend", 2, { try $0.amend() }), ("tag", 5, { $0.tag() }),
            ("untag", 4, { $0.untag() }),
            ("lock", 3, { $0.lock() }), ("remove", 5, { $0.remove(isPermanent: false) }),
            ("delete", 5, { $0.remove(isPermanent: true) }), ("restore", 2, { $0.restore() }),
            ("untag and delete", 3, { $0.untagAndDelete() }),
            ("set", 5, { $0.changePolicy() }), ("rename", 1, { $0.rename() }),
            ("move", 1, { $0.move() }), ("remove dataset", 1, { $0.removeDataset() }),
            ("token", 2, { $0.addToken() }), ("revoke", 1, { $0.revoke() }),
        ]
    }

    var allClaims: [Claim] {
        state.savedPins.flatMap { state.claims(on: $0.record.root) }.sorted { $0.id < $1.id }
    }

    private mutating func pickVersion(isLive: Bool = true) -> Claim? {
        pick(allClaims.filter { $0.isLive == isLive && $0.version != nil && isReadable($0) })
    }

    private mutating func pickDataset() -> Dataset? { pick(state.datasets(limit: .max)) }

    private func options(for name: String) throws -> UploadOptions {
        let inherited = state.dataset(named: name, owner: nil).flatMap(state.redundancy)
        let redundancy =
            usesDefaults
            ? inherited ?? state.automaticRedundancy(on: []) : .replicas(min: 1, max: 3)
        var options = UploadOptions(
            name: name, policy: try AllocationPolicy(redundancy),
            shardLimitByteCount: nil, coordinator: directory.id)
        options.request = ClaimRequest()
        return options
    }

    private mutating func commit(_ id: UploadID, _ change: (inout UploadCommit) -> Void) throws {
        var commit = UploadCommit(
            root: try makeCID(), clusterDAG: try ListNode.root(of: state.shardCIDs(ofUpload: id)),
            shardCount: 1, contentByteCount: 5)
        commit.intent = Self.intent
        change(&commit)
        if apply(.commitUpload(id, commit)) != nil { abort(id) }
        for open in state.allOpenUploads { abort(open.id) }
    }

    private mutating func add() throws {
        guard let name = pick(Self.names), let id = try upload(options(for: name)) else { return }
        try commit(id) { _ in }
    }

    /// Adds a stack on the newest version, sometimes with attributes that build on its own.
    private mutating func edit(committing: Bool) throws {
        let draft = committing ? pick(state.allDrafts) : nil
        guard
            let dataset = committing
                ? draft.flatMap({ state.dataset($0.id.dataset) }) : pickDataset(),
            let newest = state.version(.latest, of: dataset.id), isReadable(newest)
        else { return }
        var options = try options(for: dataset.name)
        options.base = state.root(newest.root)?.upload
        if let draft {
            let count = Int.random(in: 1...draft.writes.count, using: &random)
            options.sources = draft.writes.prefix(count).map(\.id)
            options.request?.draft = draft.id.name
            options.request?.commitsDraft = true
            guard isReadable(options.sources) else { return }
        }
        let attributes = chance(50) ? try makeAttributes(over: newest) : nil
        guard let id = try upload(options) else {
            for open in state.allOpenUploads { abort(open.id) }
            return
        }
        try commit(id) {
            $0.composition = Composition(sharesLayers: true)
            $0.attributes = attributes
        }
    }

    private mutating func makeAttributes(over claim: Claim) throws -> AttributeChange? {
        guard let layer = try upload(options(for: "")) else { return nil }
        let root = try makeCID()
        var attributes = VersionAttributes(id: makeID())
        attributes.tree = .init(root: root, nodeCount: 1, deadNodeCount: 0, hasAttributes: true)
        var change = AttributeChange(attributes, basis: claim.currentAttributes?.id)
        change.sharesLayers = claim.currentAttributes?.tree != nil
        change.layer = SealedUpload(upload: layer, root: root, shardCount: 1)
        return change
    }

    private mutating func amend() throws {
        guard let dataset = pickDataset(), let newest = state.version(.latest, of: dataset.id),
            isReadable(newest), let change = try makeAttributes(over: newest)
        else { return }
        try require(.catalog(.amendAttributes(newest.id, change)))
    }

    private mutating func write() throws {
        guard let name = pick(Self.names) else { return }
        var options = try options(for: name)
        options.request?.draft = chance(75) ? "d" : "e"
        guard let id = try upload(options) else { return }
        let write = DraftCommit(
            upload: id, run: try makeCID(), shardCount: 1, changeCount: 1, byteCount: 5)
        try require(.catalog(.writeDraft(write, after: nil)))
        model.contents[write.run] = [write.run]
    }

    private mutating func discard() {
        if let draft = pick(state.allDrafts) { apply(.catalog(.discardDraft(draft.id))) }
    }

    /// Repeats a version, or adds its root to a dataset. Many of these give a root separate records.
    private mutating func addAgain() throws {
        guard let claim = pickVersion() else { return }
        for _ in 0..<(chance(10) ? 9 : 1) {
            guard let name = pick(Self.names) else { return }
            var options = try options(for: name)
            let repeated = state.repeatedClaim(on: claim.root, by: options)
            if repeated != nil, chance(50) { options.request?.batch = "\(random.next())" }
            let isRepetition = state.repeatedClaim(on: claim.root, by: options) != nil
            guard apply(.catalog(.claimRoot(claim.root, options, Self.intent))) == nil else {
                return
            }
            if isRepetition, let repeated { model.note(.wanted, of: repeated, in: epoch) }
        }
    }

    private mutating func tag() {
        guard let claim = pickVersion(), let tag = pick(["s", "t", "u"]) else { return }
        apply(.catalog(.addTag(claim.id, tag)))
    }

    private mutating func untag() {
        guard let version = pick(allClaims.filter(\.isTagged))?.version,
            let tag = pick(version.tags)
        else { return }
        apply(.catalog(.removeTag(version.dataset, tag)))
    }

    private mutating func untagAndDelete() {
        guard !isPending, let claim = pick(allClaims.filter { $0.isTagged && isReadable($0) }),
            let version = claim.version
        else { return }
        for tag in version.tags { apply(.catalog(.removeTag(version.dataset, tag))) }
        apply(.catalog(.removeClaims([claim.id], until: nil, keeping: [])))
    }

    private mutating func lock() {
        guard let claim = pickVersion(), let days = pick([1, 1, 1000] as [UInt64]) else { return }
        apply(.catalog(.lockClaims([claim.id], until: later(days: days))))
    }

    /// A permanent deletion during a recovery is an exception to its guarantee.
    private mutating func remove(isPermanent: Bool) {
        guard !isPermanent || !isPending, let claim = pickVersion() else { return }
        apply(
            .catalog(
                .removeClaims([claim.id], until: isPermanent ? nil : later(days: 1), keeping: [])))
    }

    private mutating func restore() {
        if let claim = pickVersion(isLive: false) { apply(.catalog(.restoreClaims([claim.id]))) }
    }

    private mutating func removeDataset() {
        guard let dataset = pickDataset() else { return }
        apply(
            .catalog(
                .removeDataset(dataset.id, until: isPending || chance(50) ? later(days: 1) : nil)))
    }

    private mutating func changePolicy() {
        guard let dataset = pickDataset() else { return }
        var change = DatasetChange()
        switch Int.random(in: 0..<9, using: &random) {
        case 0...2: (change.pin.replicationMin, change.pin.replicationMax) = (1, pick([2, 3, 4]))
        case 3:
            change.retention = Retention(last: pick([0, 3]) ?? 0, daily: 0, weekly: 0, monthly: 0)
        case 4: change.lockDuration = pick([0, Int(Self.day)])
        case 5, 6: (change.pin.replicationMin, change.pin.replicationMax) = (1, 1)
        case 7: change.pin.isAutomatic = true
        default: change.autoCommitDelay = pick([0, 1000, 2000])
        }
        apply(.catalog(.changeDataset(dataset.id, change)))
    }

    private mutating func rename() {
        guard let dataset = pickDataset(), let name = pick(Self.names + ["x"]) else { return }
        apply(.catalog(.renameDataset(dataset.id, name)))
    }

    private mutating func move() {
        guard let claim = pickVersion() else { return }
        var change = PinChange()
        change.name = pick(Self.names + [""])
        apply(.catalog(.updateClaims([claim.id], change, mayRemove: true)))
    }

    private mutating func addToken() {
        let quota = Int.random(in: 1...1000, using: &random) << 30
        let token = TokenRecord(
            "\(random.next())", name: "lab", scopes: [.ingest], quotaByteCount: quota)
        // Cluster version 4 does not note when a quota was set.
        if apply(.addToken(token)) == nil, state.clusterVersion >= 5 { model.quota = quota }
    }

    private mutating func revoke() {
        guard let token = pick(state.allTokens), apply(.removeToken(digest: token.digest)) == nil
        else { return }
        model.revoked.append(token.digest)
    }
}

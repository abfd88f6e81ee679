import Multiformats
import Pinset
import ShardPlanner

@testable import ClusterCore

/// The background jobs. Those that a pending recovery pauses are paused here too.
extension OracleCluster {
    static var jobs: [(name: String, weight: Int, run: (inout Self) throws -> Void)] {
        [
            ("compact a flat layout", 4, { try $0.compactFlatLayout() }),
            ("join", 6, { try $0.joinLayers() }), ("merge layers", 3, { try $0.mergeLayers() }),
            ("merge writes", 4, { try $0.mergeWrites() }),
            ("release layouts", 2, { $0.releaseLayouts() }),
        ]
    }

    /// The jobs that change the catalog.
    static var catalogJobs: [(name: String, weight: Int, run: (inout Self) throws -> Void)] {
        [
            ("expire", 3, { $0.expire() }), ("prune", 2, { $0.prune() }),
            ("adapt", 2, { try $0.adaptRedundancy() }),
        ]
    }

    private func rewrite(of holder: LayerHolder, sources: [UploadID] = []) -> UploadOptions {
        var options = UploadOptions(
            name: "", policy: holder.policy, shardLimitByteCount: nil, coordinator: directory.id)
        (options.purpose, options.sources) = (.compaction, sources)
        return options
    }

    private mutating func finish(_ id: UploadID, with command: CatalogCommand) {
        if apply(.catalog(command)) != nil { abort(id) }
    }

    private mutating func compactFlatLayout() throws {
        let flat = state.savedPins.map(\.record).filter {
            $0.layers.isEmpty && isReadable([$0.upload])
        }
        guard !isPending, let holder = pick(flat).flatMap({ state.holder($0.upload) }) else {
            return
        }
        var options = rewrite(of: holder)
        options.base = holder.id
        guard let id = try upload(options) else { return }
        let list = try ListNode.root(of: state.shardCIDs(ofUpload: id))
        let item = LayoutSwitch(upload: id, clusterDAG: list, shardCount: 1, liveByteCount: 5)
        finish(id, with: .switchLayers([], layouts: [item], retiring: []))
    }

    private mutating func pickStack() -> LayerHolder? {
        pick(state.allStacks.filter { isReadable([$0]) }).flatMap { state.holder($0) }
    }

    /// Copies some layers of a version, a write or an attribute tree into a new shard.
    private mutating func joinLayers() throws {
        guard !isPending, let stack = pickStack() else { return }
        let layers = Array(stack.layers.prefix(Int.random(in: 1...3, using: &random)))
        guard let id = try upload(rewrite(of: stack, sources: layers)) else { return }
        let item = LayerSwitch(upload: id, root: try makeCID(), shardCount: 1, holders: [stack.id])
        finish(id, with: .switchLayers([item], layouts: [], retiring: []))
    }

    /// Lists the shards of two layers in one.
    private mutating func mergeLayers() throws {
        guard let stack = pickStack(), stack.layers.count > 1 else { return }
        let layers = Array(stack.layers.suffix(2))
        let shards = Set(layers.flatMap { state.shardCIDs(ofUpload: $0) }).sorted()
        guard let id = try upload(rewrite(of: stack, sources: layers), shards: shards) else {
            return
        }
        let item = LayerSwitch(upload: id, root: try makeCID(), shardCount: shards.count)
        finish(id, with: .switchLayers([item], layouts: [], retiring: []))
    }

    private mutating func mergeWrites() throws {
        guard let draft = pick(state.allDrafts.filter { $0.writes.count > 1 }) else { return }
        let start = Int.random(in: 0..<draft.writes.count - 1, using: &random)
        let writes = draft.writes[start...].prefix(2)
        guard writes.allSatisfy(state.mayMerge), isReadable(writes.map(\.id)),
            let holder = state.holder(draft.writes[start].id),
            let id = try upload(rewrite(of: holder, sources: writes.map(\.id)))
        else { return }
        let merged = DraftCommit(
            upload: id, run: try makeCID(), shardCount: 1, changeCount: 2, byteCount: 5)
        model.contents[merged.run] = writes.flatMap { model.contents[$0.run] ?? [] }
        finish(id, with: .mergeDraft(draft.id, merged))
    }

    private mutating func releaseLayouts() {
        let roots = state.savedPins.map(\.record).filter {
            !$0.retained.isEmpty && isReadable([$0.upload])
        }
        if let root = pick(roots) { apply(.confirmLayout(root.root, layout: root.upload)) }
    }

    mutating func adaptRedundancy() throws {
        var growth = GrowthTracker(settlingPeriod: .zero)
        if let command = growth.adaptation(in: state, at: .zero) { try require(command) }
    }

    private mutating func expire() {
        now = later(days: 2)
        if !isPending { apply(.expirePins(at: now)) }
    }

    private mutating func prune() {
        for dataset in state.datasets(limit: .max)
        where !isPending && !dataset.policy.retention.isEmpty {
            let ids = state.retentionVerdicts(
                for: dataset.id, dataset.policy.retention, offline: []
            )
            .filter { !$0.isKept }.map(\.claim.id)
            if !ids.isEmpty {
                apply(.catalog(.removeClaims(ids, until: later(days: 1), keeping: [])))
            }
        }
    }
}

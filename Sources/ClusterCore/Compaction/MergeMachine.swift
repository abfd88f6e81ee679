import Multiformats
import Pinset
import ShardPlanner

/// Decides which layers to merge, so that a dataset's newest stack has O(log n) of them (RFC 0025).
///
/// Several merges may be in progress. The driver reports the end of each with `finish`.
package struct MergeMachine: Sendable {
    package struct Merge: Equatable, Sendable {
        let stack: UploadID
        package let rewrite: LayerRewrite
    }

    private static let tiers = SizeTiers(fanIn: 4, itemLimit: 16)

    private let coordinator: PeerID
    private let promptBlockLimit: Int
    private var hasSeenAllStacks = false
    private var changed: Set<UploadID> = []
    /// Stacks whose next merge is not prompt, or has failed.
    private var deferred: Set<UploadID> = []
    /// Deferred stacks that the current periodic pass has yet to examine.
    private var due: Set<UploadID> = []
    /// The layers of the merges in progress.
    private var merging: Set<UploadID> = []

    /// - Parameter promptBlockLimit: Larger merges wait for a periodic pass, so that they do not
    ///   delay the small ones that every few versions need.
    package init(coordinator: PeerID, promptBlockLimit: Int = 1 << 16) {
        self.coordinator = coordinator
        self.promptBlockLimit = promptBlockLimit
    }

    /// Stacks that wait to be examined.
    package var backlog: Int { changed.union(deferred).union(due).count }

    /// - Parameter changes: `nil` if some were missed.
    package mutating func note(_ changes: ChangeSet?, in state: PinsetState) {
        guard CompactionMachine.isResponsible(coordinator, in: state) else {
            (hasSeenAllStacks, changed, deferred, due) = (false, [], [], [])
            return
        }
        let layouts = (hasSeenAllStacks ? changes?.layouts : nil) ?? Set(state.allStacks)
        changed.formUnion(layouts.filter { Self.newestStack($0, in: state) != nil })
        hasSeenAllStacks = true
    }

    package mutating func beginPeriodicPass() {
        due.formUnion(deferred)
        deferred = []
    }

    /// The next merge of the periodic pass, or else the next small one that a change calls for.
    package mutating func next(isPeriodic: Bool, in state: PinsetState) -> Merge? {
        while let id = isPeriodic ? due.min() : changed.min() {
            if isPeriodic { due.remove(id) } else { changed.remove(id) }
            guard let stack = Self.newestStack(id, in: state) else { continue }
            // Examining the shards of every layer would cost more than the version itself.
            if !isPeriodic, isFillingMerge(stack.layers, in: state) {
                deferred.insert(id)
                continue
            }
            let runs = stack.layers.split { merging.contains($0) || !Self.canMerge($0, in: state) }
            if runs.joined().count < stack.layers.count { deferred.insert(id) }
            for run in runs.reversed() {
                let sizes = run.map(state.listedBlockCount(ofLayer:))
                let groups = Self.groups(ofSizes: sizes).map { Array(Array(run)[$0]) }
                guard let layers = groups.last(where: { isPeriodic || isPrompt($0, in: state) })
                else {
                    if !groups.isEmpty { deferred.insert(id) }
                    continue
                }
                guard
                    let rewrite = LayerRewrite(
                        merging: layers, of: stack, by: coordinator, in: state)
                else { continue }
                merging.formUnion(layers)
                return Merge(stack: id, rewrite: rewrite)
            }
        }
        return nil
    }

    package mutating func finish(_ merge: Merge, isSwitched: Bool) {
        merging.subtract(merge.rewrite.options.sources)
        if isSwitched { changed.insert(merge.stack) } else { deferred.insert(merge.stack) }
    }

    /// A merge takes five commands, and a small version only one. So layers without an index wait
    /// until they fill a merge.
    private func isPrompt(_ layers: [UploadID], in state: PinsetState) -> Bool {
        guard layers.map(state.listedBlockCount(ofLayer:)).reduce(0, +) <= promptBlockLimit else {
            return false
        }
        return layers.count == Self.tiers.itemLimit
            || layers.contains { state.index(ofLayout: $0) != nil }
    }

    /// Whether the only layers that call for a merge are too few small ones.
    private func isFillingMerge(_ layers: [UploadID], in state: PinsetState) -> Bool {
        let sizes = layers.map(state.listedBlockCount(ofLayer:))
        guard merging.isEmpty, sizes.reduce(0, +) <= promptBlockLimit else { return false }
        let groups = Self.groups(ofSizes: sizes)
        return !groups.isEmpty && !groups.contains { isPrompt(Array(layers[$0]), in: state) }
    }

    /// The groups of layers to merge, given the sizes of all from oldest to newest.
    static func groups(ofSizes sizes: [Int]) -> [Range<Int>] { tiers.groups(ofSizes: sizes) }

    /// Merges of all adjacent layers that the same stacks list. They replace these layers
    /// everywhere, whereas any other merge stores an index besides those of the older versions.
    package static func consolidation(by peer: PeerID, in state: PinsetState) -> [LayerRewrite] {
        var groups: [[UploadID]: Set<UploadID>] = [:]
        for layer in state.allLayers where canMerge(layer, in: state) {
            groups[state.holders(ofLayer: layer), default: []].insert(layer)
        }
        let merges = groups.filter { $0.value.count > 1 }.flatMap { holders, layers in
            let stacks = holders.compactMap(state.versionStack)
            guard let stack = stacks.first, stacks.count == holders.count else {
                return [LayerRewrite]()
            }
            return stack.layers.split { !layers.contains($0) }.filter { $0.count > 1 }.compactMap {
                LayerRewrite(merging: Array($0), of: stack, by: peer, in: state)
            }
        }
        return merges.sorted { $0.options.sources[0] < $1.options.sources[0] }
    }

    /// A stack that later versions will extend: that of a dataset's newest version or a plain pin.
    private static func newestStack(_ id: UploadID, in state: PinsetState) -> LayerHolder? {
        guard let stack = state.versionStack(id) else { return nil }
        let isNewest = state.claims(on: stack.root).contains { claim in
            guard claim.isLive, state.record(of: claim)?.upload == id else { return false }
            guard let dataset = claim.version?.dataset else { return true }
            return state.version(.latest, of: dataset)?.id == claim.id
        }
        return isNewest || state.areNewestAttributes(id) ? stack : nil
    }

    /// Whether the layer's index can be read, or derived from its shards.
    private static func canMerge(_ layer: UploadID, in state: PinsetState) -> Bool {
        if state.unreadableShards(ofLayer: layer).isEmpty { return true }
        guard let index = state.index(ofLayout: layer) else { return false }
        let offline = state.downPeers
        return state.shards(ofUpload: index.upload).allSatisfy {
            state.strength(of: $0, offline: offline) > 0
        }
    }
}

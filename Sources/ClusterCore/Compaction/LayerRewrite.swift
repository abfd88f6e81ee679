import Multiformats
import Pinset
import ShardPlanner

/// The plan for one layer that takes the place of others, without copying a block (RFC 0025).
package struct LayerRewrite: Equatable, Sendable {
    private struct FlatLayout: Equatable {
        let clusterDAG: CID
        let liveByteCount: Int
    }

    enum IndexDefect { case missing, lost }

    package let options: UploadOptions
    /// Oldest first.
    package let replaced: [UploadID]
    /// The root in the header of its index.
    package let root: CID
    /// The shards of the sources that it keeps, in their order.
    package let shards: [CID]
    /// The same shards by descending `CopyRank`. Of two entries for one block, the index keeps the
    /// one in the earlier tier.
    package let tiers: [Set<CID>]
    private let hasUnreadableShards: Bool
    /// The stacks to change; `nil` for all that list the sources.
    package let holders: [UploadID]?
    /// Set if it replaces a flat layout, and with that its layer in every stack.
    private var layout: FlatLayout?

    /// A layer with all shards of adjacent layers of a stack.
    init?(merging layers: [UploadID], of stack: LayerHolder, by peer: PeerID, in state: PinsetState)
    {
        guard let root = layers.last.flatMap(state.layer)?.root else { return nil }
        var listed: Set<CID> = []
        self.root = root
        replaced = layers
        options = UploadOptions(replacing: layers, policy: stack.policy, coordinator: peer)
        shards = layers.flatMap { state.shardCIDs(ofUpload: $0) }.filter {
            listed.insert($0).inserted
        }
        tiers = Self.tiers(of: shards, inLayers: layers, in: state)
        hasUnreadableShards = layers.contains { !state.unreadableShards(ofLayer: $0).isEmpty }
        holders = nil
    }

    /// A layer with only the readable shards of another.
    init?(trimming layer: UploadID, of stacks: [UploadID], by peer: PeerID, in state: PinsetState) {
        let lost = state.unreadableShards(ofLayer: layer)
        let kept = state.shardCIDs(ofUpload: layer).filter { !lost.contains($0) }
        self.init(replacing: layer, with: kept, of: stacks, by: peer, in: state)
    }

    /// A layer with all shards of another, and with new ones that have copies of its blocks.
    init?(
        extending layer: UploadID, with written: [CID], of stacks: [UploadID], by peer: PeerID,
        in state: PinsetState
    ) {
        let old = state.shardCIDs(ofUpload: layer)
        let shards = old + Set(written).subtracting(old).sorted()
        self.init(replacing: layer, with: shards, of: stacks, by: peer, in: state)
    }

    /// - Parameter stacks: They include the layer itself if it is to change as a flat layout.
    private init?(
        replacing layer: UploadID, with shards: [CID], of stacks: [UploadID], by peer: PeerID,
        in state: PinsetState
    ) {
        let flat = stacks.contains(layer) ? state.savedLayout(layer) : nil
        guard let root = state.layer(layer)?.root,
            let stack = (flat == nil ? stacks.first : layer).flatMap(state.holder)
        else { return nil }
        var options = UploadOptions(replacing: [layer], policy: stack.policy, coordinator: peer)
        if let flat {
            // It fails only for more shards than a layout can have.
            guard !shards.isEmpty, let clusterDAG = try? ListNode.root(of: shards) else {
                return nil
            }
            options.sources = []
            options.base = layer
            layout = FlatLayout(
                clusterDAG: clusterDAG, liveByteCount: flat.liveByteCount ?? flat.payloadByteCount)
        }
        self.options = options
        self.root = root
        self.shards = shards
        replaced = [layer]
        tiers = Self.tiers(of: shards, inLayers: [layer], in: state)
        hasUnreadableShards = !state.unreadableShards(ofLayer: layer).isEmpty
        holders = stacks
    }

    private static func tiers(of shards: [CID], inLayers layers: [UploadID], in state: PinsetState)
        -> [Set<CID>]
    {
        let byRank = Dictionary(
            grouping: state.copyRanks(of: shards, inLayers: layers), by: \.value)
        return byRank.sorted { $0.key > $1.key }.map { Set($0.value.map(\.key)) }
    }

    /// `nil` unless it replaces one layer with an unreadable shard, whose index has a defect.
    func indexDefect(in state: PinsetState) -> IndexDefect? {
        guard holders != nil, hasUnreadableShards else { return nil }
        guard let index = state.index(ofLayout: replaced[0]) else { return .missing }
        return state.lostShards(ofLayout: index.upload).isEmpty ? nil : .lost
    }

    /// The commands that list the shards in the open upload. Unlike an add, it does not wait for
    /// their repair, because the same stacks use them before and after.
    package func listing(in upload: UploadID) -> [Command] {
        Command.reusing(shards, in: upload, from: 0)
    }

    /// The command that completes the uploads of some rewrites, given in the same order.
    package static func switching(_ rewrites: [LayerRewrite], uploads: [UploadID]) -> Command {
        var layers: [LayerSwitch] = []
        var layouts: [LayoutSwitch] = []
        for (rewrite, upload) in zip(rewrites, uploads) {
            let count = rewrite.shards.count
            if let flat = rewrite.layout {
                layouts.append(
                    LayoutSwitch(
                        upload: upload, clusterDAG: flat.clusterDAG, shardCount: count,
                        liveByteCount: flat.liveByteCount))
            } else {
                layers.append(
                    LayerSwitch(
                        upload: upload, root: rewrite.root, shardCount: count,
                        holders: rewrite.holders))
            }
        }
        if layers.isEmpty { return .switchLayouts(layouts, retiring: []) }
        return .catalog(.switchLayers(layers, layouts: layouts, retiring: []))
    }
}

extension UploadOptions {
    /// The options of a compaction upload.
    init(replacing layers: [UploadID] = [], policy: AllocationPolicy, coordinator: PeerID) {
        self.init(name: "", policy: policy, shardLimitByteCount: nil, coordinator: coordinator)
        purpose = .compaction
        sources = layers
    }
}

extension PinsetState {
    func unreadableShards(ofLayer layer: UploadID) -> Set<CID> {
        let offline = downPeers
        return unusableShards(ofLayout: layer, offline: offline).filter { cid in
            shard(cid).map { strength(of: $0, offline: offline) } ?? 0 == 0
        }
    }

    /// The stack of a pinned or restorable root, or of a version's attributes; `nil` for a flat
    /// layout or a draft write.
    func versionStack(_ id: UploadID) -> LayerHolder? {
        holder(id).flatMap { $0.isFlat || $0.draft != nil ? nil : $0 }
    }

    /// A holder whose layers can gain the salvaged blocks of lost shards.
    ///
    /// That excludes internal drafts, whose parts a completion is about to borrow.
    func salvageableHolder(_ id: UploadID) -> LayerHolder? {
        guard let holder = holder(id), holder.draft?.isInternal != true else { return nil }
        return holder
    }

    /// A version or a pin that may be complete without one of its shards.
    func trimmableHolder(_ id: UploadID) -> LayerHolder? {
        guard let holder = salvageableHolder(id), holder.draft == nil else { return nil }
        guard holder.isFlat else { return holder }
        // No walk finds the unreachable blocks of a CAR.
        guard let layout = savedLayout(id), layout.hasOnlyReachableBlocks else { return nil }
        return layout.liveByteCount ?? .max < layout.payloadByteCount ? holder : nil
    }

    /// A layout of a pinned or restorable root.
    func savedLayout(_ id: UploadID) -> ShardLayout? {
        savedPin(using: id)?.record.layouts.first { $0.upload == id }
    }
}

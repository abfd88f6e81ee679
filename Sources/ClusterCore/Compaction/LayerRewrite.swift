import Multiformats
import Pinset
import ShardPlanner

/// The plan for one layer that takes the place of others, without copying a block (RFC 0025).
package struct LayerRewrite: Equatable, Sendable {
    /// The options of its upload. Their `sources` are the replaced layers, oldest first.
    package let options: UploadOptions
    /// The root in the header of its index.
    package let root: CID
    /// The shards of the sources that it keeps, in their order.
    package let shards: [CID]
    /// Of two entries for one block, the index omits the one in such a shard.
    package let unreadable: Set<CID>
    /// The stacks to change; `nil` for all that list the sources.
    package let holders: [UploadID]?

    /// A layer with all shards of adjacent layers of a stack.
    init?(merging layers: [UploadID], of stack: LayerHolder, by peer: PeerID, in state: PinsetState)
    {
        guard let root = layers.last.flatMap(state.layer)?.root else { return nil }
        var listed: Set<CID> = []
        self.root = root
        options = UploadOptions(replacing: layers, policy: stack.policy, coordinator: peer)
        shards = layers.flatMap { state.shardCIDs(ofUpload: $0) }.filter {
            listed.insert($0).inserted
        }
        unreadable = Set(layers.flatMap(state.unreadableShards))
        holders = nil
    }

    /// A layer with only the readable shards of another.
    init?(trimming layer: UploadID, of stacks: [UploadID], by peer: PeerID, in state: PinsetState) {
        guard let root = state.layer(layer)?.root, let stack = stacks.first.flatMap(state.holder)
        else { return nil }
        let lost = state.unreadableShards(ofLayer: layer)
        self.root = root
        options = UploadOptions(replacing: [layer], policy: stack.policy, coordinator: peer)
        shards = state.shardCIDs(ofUpload: layer).filter { !lost.contains($0) }
        unreadable = lost
        holders = stacks
    }

    /// A layer with all shards of another, and with new ones that have copies of its blocks.
    init?(
        extending layer: UploadID, with written: [CID], of stacks: [UploadID], by peer: PeerID,
        in state: PinsetState
    ) {
        guard let root = state.layer(layer)?.root, let stack = stacks.first.flatMap(state.holder)
        else { return nil }
        let old = state.shardCIDs(ofUpload: layer)
        self.root = root
        options = UploadOptions(replacing: [layer], policy: stack.policy, coordinator: peer)
        shards = old + Set(written).subtracting(old).sorted()
        unreadable = state.unreadableShards(ofLayer: layer)
        holders = stacks
    }

    /// The commands that list the shards in the open upload. Unlike an add, it does not wait for
    /// their repair, because the same stacks use them before and after.
    package func listing(in upload: UploadID) -> [Command] {
        Command.reusing(shards, in: upload, from: 0)
    }

    /// The command that completes the uploads of some rewrites, given in the same order.
    package static func switching(_ rewrites: [LayerRewrite], uploads: [UploadID]) -> Command {
        let switches = zip(rewrites, uploads).map {
            LayerSwitch(upload: $1, root: $0.root, shardCount: $0.shards.count, holders: $0.holders)
        }
        return .catalog(.switchLayers(switches, layouts: [], retiring: []))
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

    /// A layout of a pinned or restorable root.
    func savedLayout(_ id: UploadID) -> ShardLayout? {
        savedPin(using: id)?.record.layouts.first { $0.upload == id }
    }
}

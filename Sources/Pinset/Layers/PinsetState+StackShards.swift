import Multiformats
import ShardPlanner

/// The shard list of a stack: the shards of its layers in order, each once.
///
/// Nothing here takes time for the shards of the first layer, which usually has nearly all of them.
extension PinsetState {
    func repeatedShards(in layers: [UploadID]) -> [UploadID: Set<Int>] {
        var repeated: [UploadID: Set<Int>] = [:]
        var earlier = Set(layers.prefix(1))
        for layer in layers.dropFirst() {
            for (number, entry) in (manifests[layer]?.entries ?? []).enumerated() {
                let uses = entry.shard.flatMap { shards[$0]?.uses } ?? []
                guard uses.contains(where: { earlier.contains($0.upload) }) else { continue }
                repeated[layer, default: []].insert(number)
            }
            earlier.insert(layer)
        }
        return repeated
    }

    /// A page of the sealed shards of some layers.
    func shardCIDs(
        in layers: [UploadID], skipping repeated: [UploadID: Set<Int>], from start: Int, limit: Int
    ) -> [CID] {
        var (found, skipped, wanted) = ([CID](), start, limit)
        for layer in layers where wanted > 0 {
            let (all, omitted) = (manifests[layer]?.entries ?? [], repeated[layer] ?? [])
            let count = all.count - omitted.count
            defer { skipped = max(0, skipped - count) }
            guard skipped < count else { continue }
            let entries =
                omitted.isEmpty ? all : all.indices.filter { !omitted.contains($0) }.map { all[$0] }
            let page = entries.dropFirst(skipped).prefix(wanted)
            found += page.compactMap(\.shard)
            wanted -= page.count
        }
        return found
    }

    /// The position of a layer's shard in the list of a stack; `nil` if it is repeated there.
    func position(of use: ShardUse, in stack: LayerStack) -> Int? {
        let omitted = stack.repeated[use.upload] ?? []
        guard !omitted.contains(use.number) else { return nil }
        return stack.layers.prefix { $0 != use.upload }.reduce(
            use.number - omitted.count { $0 < use.number }
        ) { $0 + (manifests[$1]?.entries.count ?? 0) - (stack.repeated[$1]?.count ?? 0) }
    }

    /// Makes a layout a stack of these layers, with their totals and cluster DAG.
    func setLayers(_ layers: [UploadID], of layout: inout ShardLayout) throws(Refusal) {
        try checkStack(layers)
        let repeated = repeatedShards(in: layers)
        var (shardCount, blockCount, payloadByteCount) = (0, Int128(0), Int128(0))
        for layer in layers {
            guard let manifest = manifests[layer] else { throw .unknownUpload(layer) }
            shardCount += manifest.sealedCount
            blockCount += manifest.blockCount
            payloadByteCount += manifest.payloadByteCount
            for number in repeated[layer] ?? [] {
                let shard = manifest.entries[number].shard.flatMap { shards[$0]?.description }
                shardCount -= 1
                blockCount -= Int128(shard?.blockCount ?? 0)
                payloadByteCount -= Int128(shard?.payloadByteCount ?? 0)
            }
        }
        let leaves = clusterLeaves(of: layers, skipping: repeated)
        guard leaves.count <= ListNode.maximumLinks else {
            throw .badArgument("a root cannot have \(shardCount) shards")
        }
        layout.layers = layers
        layout.clusterDAG = leaves.count == 1 ? leaves[0] : Self.listNode(of: leaves)
        layout.shardCount = shardCount
        layout.blockCount = Int(clamping: blockCount)
        layout.payloadByteCount = Int(clamping: payloadByteCount)
        layout.liveByteCount = min(layout.liveByteCount ?? .max, layout.payloadByteCount)
    }

    func checkStack(_ layers: [UploadID]) throws(Refusal) {
        guard (1...Self.stackLayerLimit).contains(layers.count) else {
            throw .badArgument("a stack has 1 to \(Self.stackLayerLimit) layers")
        }
    }

    /// The leaves of the cluster DAG over some layers. A single leaf is the whole DAG.
    func clusterLeaves(of layers: [UploadID], skipping repeated: [UploadID: Set<Int>]) -> [CID] {
        let (known, width) = (layers.first.flatMap { fullLeaves[$0] } ?? [], ListNode.maximumLinks)
        let rest = shardCIDs(in: layers, skipping: repeated, from: known.count * width, limit: .max)
        return known
            + stride(from: 0, to: rest.count, by: width).map {
                Self.listNode(of: rest[$0...].prefix(width))
            }
    }

    mutating func cacheFullLeaves(of layer: UploadID) {
        let count = (manifests[layer]?.sealedCount ?? 0) / ListNode.maximumLinks
        guard count > 0, fullLeaves[layer] == nil else { return }
        fullLeaves[layer] = Array(clusterLeaves(of: [layer], skipping: [:]).prefix(count))
    }

    private static func listNode(of links: some Collection<CID>) -> CID {
        do {
            return try ListNode.root(of: links)
        } catch {
            preconditionFailure("one node is within the link limit: \(error)")
        }
    }
}

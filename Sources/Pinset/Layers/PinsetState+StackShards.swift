import Multiformats
import ShardPlanner

/// What an existing stack has already derived for the first layers of another.
struct StackPrefix {
    var layerCount = 0
    var repeated: [UploadID: Set<Int>] = [:]
    var fullLeaves: [CID] = []
}

/// The shard list of a stack: the shards of its layers in order, each once.
///
/// Of the layers that a stack shares with its base, only the shards in the last leaf of the cluster
/// DAG take time.
extension PinsetState {
    /// The stacks of each layer that `knownPrefix` examines. Most of them begin alike.
    private static let prefixCandidateCount = 8

    /// Which stack is found differs between peers, but what is derived from it does not.
    func knownPrefix(of layers: [UploadID]) -> StackPrefix {
        for (index, last) in layers.enumerated().reversed() {
            let shared = layers[...index]
            for id in (manifests[last]?.stacks.ids ?? []).prefix(Self.prefixCandidateCount) {
                guard let stack = stacks[id], stack.layers.starts(with: shared) else { continue }
                var prefix = StackPrefix(layerCount: shared.count)
                var shardCount = 0
                for layer in shared {
                    prefix.repeated[layer] = stack.repeated[layer]
                    shardCount += listedCount(of: layer, skipping: stack.repeated)
                }
                let leafCount = shardCount / ListNode.maximumLinks
                prefix.fullLeaves = Array(stack.fullLeaves.prefix(leafCount))
                return prefix
            }
        }
        return StackPrefix()
    }

    /// Fills in the fields of a stack that depend on its shards.
    func describingShards(of stack: LayerStack) -> LayerStack {
        var described = stack
        let (layers, known) = (stack.layers, knownPrefix(of: stack.layers))
        let repeated = repeatedShards(in: layers, after: known)
        described.repeated = repeated
        if stack.draft == nil {
            let shardCount = layers.reduce(0) { $0 + listedCount(of: $1, skipping: repeated) }
            described.fullLeaves = clusterLeaves(
                of: layers, skipping: repeated, after: known.fullLeaves,
                shardCount: shardCount - shardCount % ListNode.maximumLinks)
        }
        return described
    }

    func repeatedShards(in layers: [UploadID], after known: StackPrefix) -> [UploadID: Set<Int>] {
        var repeated = known.repeated
        let start = max(1, known.layerCount)
        var earlier = Set(layers.prefix(start))
        for layer in layers.dropFirst(start) {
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
            let page =
                omitted.isEmpty
                ? Array(all.indices.dropFirst(skipped).prefix(wanted))
                : Array(
                    all.indices.filter { !omitted.contains($0) }.dropFirst(skipped).prefix(wanted))
            found += page.compactMap { all[$0].shard }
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
        ) { $0 + listedCount(of: $1, skipping: stack.repeated) }
    }

    /// Makes a layout a stack of these layers, with their totals and cluster DAG.
    func setLayers(_ layers: [UploadID], of layout: inout ShardLayout) throws(Refusal) {
        try checkStack(layers)
        let known = knownPrefix(of: layers)
        let repeated = repeatedShards(in: layers, after: known)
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
        let leaves = clusterLeaves(of: layers, skipping: repeated, after: known.fullLeaves)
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
    ///
    /// - Parameters:
    ///   - known: Full leaves that the result begins with.
    ///   - shardCount: Limits the result to the leaves of the first shards.
    func clusterLeaves(
        of layers: [UploadID], skipping repeated: [UploadID: Set<Int>], after known: [CID],
        shardCount: Int = .max
    ) -> [CID] {
        let width = ListNode.maximumLinks
        let start = known.count * width
        let rest = shardCIDs(in: layers, skipping: repeated, from: start, limit: shardCount - start)
        return known
            + stride(from: 0, to: rest.count, by: width).map {
                Self.listNode(of: rest[$0...].prefix(width))
            }
    }

    private func listedCount(of layer: UploadID, skipping repeated: [UploadID: Set<Int>]) -> Int {
        (manifests[layer]?.entries.count ?? 0) - (repeated[layer]?.count ?? 0)
    }

    private static func listNode(of links: some Collection<CID>) -> CID {
        do {
            return try ListNode.root(of: links)
        } catch {
            preconditionFailure("one node is within the link limit: \(error)")
        }
    }
}

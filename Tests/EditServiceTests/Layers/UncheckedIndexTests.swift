import ClusterCore
import DatasetIndex
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Spill
import Testing

/// A recovery attaches the index of an earlier release by its header, so it may be the wrong one.
struct UncheckedIndexTests {
    @Test func compactionAndBasesFindABlockThatItOmits() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let (layer, omitted) = try await Self.addWithWrongIndex(to: dataset)
            let whole = try await host.reader.indexes.load(root: layer.root, layout: layer.id)
            #expect(try whole.entry(for: omitted) != nil)
            let reusable = host.reader.indexes.openForReuse(
                layer.root, layers: [layer], in: try await host.state())
            #expect(try await reusable.locate([omitted])[0] != nil)

            let root = try await dataset.add("abcdefx", storing: "x")
            try await dataset.delete(layer.root)
            try await dataset.compact()
            #expect(try await dataset.read(root) == "abcdefx")
        }
    }

    @Test func theBackfillReplacesIt() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let (layer, _) = try await Self.addWithWrongIndex(to: dataset)
            var timers = Timers()
            timers.repair = .milliseconds(5)
            let backfill = IndexBackfill(
                reader: host.reader, budget: RepairBudget(bytesPerSecond: nil), timers: timers
            ) { [peer = host.peer.commits] in try await IndexPublisher(peer).publish($0, for: $1) }
            try await dataset.run(backfill) { $0.index(ofLayout: layer.id)?.isUnchecked == false }
            #expect(try await dataset.read(layer.root) == "abcdefgh")
        }
    }

    /// - Returns: The layer, and the block that its index omits.
    private static func addWithWrongIndex(to dataset: StackedDataset) async throws -> (
        IndexedLayer, CID
    ) {
        let (host, omitted) = (dataset.host, try StackedDataset.file("a").cid)
        let root = try await dataset.add("abcdefgh", storing: "abcdefgh")
        let layer = IndexedLayer(id: try await dataset.layout(of: root).upload, root: root)
        let right = try await host.reader.indexes.load(root: root, layout: layer.id)
        let builder = IndexBuilder(scratch: MemoryScratch())
        try right.forEachEntry { entry in
            guard entry.key != omitted.multihashKey32 else { return }
            try (right.node(of: entry) ?? []).withUnsafeBytes {
                try builder.add(
                    key: entry.key, codec: entry.codec, at: entry.extent,
                    node: entry.hasNode ? .bytes($0) : nil)
            }
        }
        let wrong = try builder.finish(root: root, shards: right.shards())
        let peer = host.peer.commits
        var options = UploadOptions(
            name: "", policy: try AllocationPolicy(),
            shardLimitByteCount: IndexPage.shardLimitByteCount, coordinator: peer.id)
        options.purpose = .index
        let writer = ShardedWriter(
            .init(upload: .random(), options: options), in: peer, log: peer.log)
        try await writer.open()
        for page in try wrong.pages(0..<wrong.pageCount) {
            try await writer.append(page.cid, page.bytes)
        }
        _ = try await writer.seal()
        try await writer.finish(
            with: .attachIndex(writer.plan.upload, layout: layer.id, shardCount: 1, descriptor: [1])
        )
        #expect(try await host.state().index(ofLayout: layer.id)?.isUnchecked == true)
        return (layer, omitted)
    }
}

import Multiformats
import PeerRuntime
import Pinset
import SeededRandom
import ShardPlanner
import Testing

@testable import ClusterCore

/// A download holds its layout with an open upload. That keeps its shards, and postpones nothing.
@Suite struct CompactionDuringReadsTests {
    private struct Read {
        let hold: ShardedWriter
        let shards: [CID]

        init(of layout: UploadID, on host: StandalonePeer) async throws {
            let options = try UploadOptions(reading: layout, on: host.peer.id)
            hold = ShardedWriter(
                CommitMachine.Plan(upload: .random(), options: options), in: host.peer.commits,
                log: host.peer.log)
            try await hold.open()
            let state = try await host.state()
            shards = state.layers(of: layout).flatMap(state.shardCIDs(ofUpload:))
        }
    }

    @Test(arguments: UInt64(1)...8)
    func readsKeepTheirShardsAndPostponeNoCompaction(seed: UInt64) async throws {
        try await StandalonePeer.run { host in
            var random = SeededGenerator(seed: seed)
            let dataset = StackedDataset(host: host)
            var files = "abcdefgh"
            var versions = [(root: try await dataset.add(files, storing: files), files: files)]
            var reads: [Read] = []
            for name in "ijklm" {
                let removed = files.randomElement(using: &random)
                files = files.filter { $0 != removed } + "\(name)"
                versions.append((try await dataset.add(files, storing: "\(name)"), files))
                let root = try #require(versions.randomElement(using: &random)).root
                reads.append(try await Read(of: dataset.layout(of: root).upload, on: host))
                guard name == "m" || Bool.random(using: &random) else { continue }

                try await dataset.delete(versions.removeFirst().root)
                let job = try await dataset.compact()
                #expect(job.failure == nil && job.totals.postponedShardCount == 0)
                #expect(job.totals.outdatedRoundCount == 0 && job.totals.reclaimedByteCount > 0)
                let state = try await host.state()
                #expect(reads.flatMap(\.shards).allSatisfy { state.shard($0) != nil })
                for (root, files) in versions { #expect(try await dataset.read(root) == files) }
            }
            for read in reads { await read.hold.abort(reason: "the read is complete") }

            let state = try await host.state()
            let layers = versions.compactMap { state.root($0.root) }.flatMap {
                state.layers(of: $0.upload)
            }
            let live = Set(layers.flatMap(state.shardCIDs(ofUpload:)))
            let replaced = Set(reads.flatMap(\.shards)).subtracting(live)
            #expect(!replaced.isEmpty && replaced.allSatisfy { state.shard($0) == nil })
        }
    }
}

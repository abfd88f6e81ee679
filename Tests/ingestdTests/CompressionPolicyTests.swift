import Foundation
import IngestAPI
import PeerRuntime
import Pinset
import Testing

@testable import ClusterCore
@testable import IngestServer
@testable import ingestd

struct CompressionPolicyTests {
    private let files = ["text": (0..<20_000).map { "line \($0)\n" }.joined()]

    @Test func addingAPinAgainKeepsItsShardsUnlessTheOptionIsGiven() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addTree(files, "compress=true")
            func shards() async throws -> [ShardTable.Shard] {
                try await api.send(.get, "/shards/" + root).json(ShardTable.self).shards
            }
            let original = try await shards()
            try #require(original.first?.compressedBytes != nil)
            try await api.addTree(files)
            #expect(try await shards().map(\.cid) == original.map(\.cid))
            try await api.addTree(files, "compress=false")
            #expect(try await shards().map(\.compressedBytes) == [nil])
            let update = try await api.audit().last { $0.action == "pin.update" }
            #expect(update?.details["compress"] != nil)
        }
    }

    @Test func aPendingConversionIsShownAndPredicted() async throws {
        try await InProcessAPI.run { api in
            let pin = { try await api.newestVersion(of: "a").pin }
            for name in ["a", "b"] { try await api.addTree(files, "compress=true&name=" + name) }
            try await api.perform(.post, "/catalog/a?compress=false")
            // The other dataset keeps the shard compressed.
            #expect(try await pin().pendingCompressionShards == nil)
            try await api.perform(.post, "/catalog/b?compress=false")
            let pending = try await pin()
            #expect(pending.pendingCompressionShards == 1 && pending.convertingShards == 0)
            let compactor = Compactor(
                api.daemon.peer.commits, reader: api.daemon.reader,
                budget: RepairBudget(bytesPerSecond: nil), interval: .seconds(1))
            for isDryRun in [true, false] {
                let request = CompactionMachine.Request(purgesAll: false, isDryRun: isDryRun)
                try await compactor.start(request)
                try await compactor.runJob(request)
                let copied = compactor.job?.totals.copiedByteCount
                #expect(copied == pending.uncompressedBytes.map { Int($0) })
            }
            #expect(try await pin().pendingCompressionShards == nil)
        }
    }

    @Test func aCIDMeansTheLayoutOfTheCallersOwner() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            let text = try #require(files["text"])
            var tables: [ShardTable] = []
            var root = ""
            let teams = [
                try await Team(api, scopes: "read,ingest"),
                try await Team(api, scopes: "read,ingest"),
            ]
            for (team, compresses) in zip(teams, [true, false]) {
                root = try await team.add(["text": text], "name=a&compress=\(compresses)")
            }
            for team in teams {
                tables.append(try await team.send(.get, "/shards/" + root).json(ShardTable.self))
            }
            #expect(tables.map { $0.shards[0].compressedBytes != nil } == [true, false])
            #expect(tables.map(\.hasOtherLayouts) == [true, true])

            // A read of one layout does not fall back on the other.
            let directory = api.daemon.configuration.dataDirectory + "/shards/"
            for name in try FileManager.default.subpathsOfDirectory(atPath: directory)
            where name.contains(tables[1].shards[0].cid) {
                let file = try FileHandle(forUpdating: URL(fileURLWithPath: directory + name))
                let size = try file.seekToEnd()
                try file.seek(toOffset: 0)
                try file.write(contentsOf: Data(count: Int(size)))
                try file.close()
            }
            let path = "/ipfs/\(root)?format=raw&strict=true&layout="
            #expect(try await api.send(.get, path + tables[0].clusterDAG).status == 200)
            #expect(try await api.send(.get, path + tables[1].clusterDAG).status != 200)
        }
    }

    @Test func healthNotesADecompressionThatWaitsForSpace() async throws {
        // A measurement of the disk would replace the capacity that the test sets.
        try await InProcessAPI.run {
            $0.capacityByteCount = 64 << 20
            $0.timers.capacity = .seconds(3600)
        } _: { api in
            func isNoted() async throws -> Bool {
                try await api.send(.get, "/health/report").text.contains(
                    "decompression of 1 dataset")
            }
            try await api.addTree(files, "compress=true&name=a")
            try await api.perform(.post, "/catalog/a?compress=false")
            #expect(try await !isNoted())
            let peer = api.daemon.peer
            try await peer.driver.perform(.setCapacity(peer.id, byteCount: 300_000))
            #expect(try await isNoted())
            try await api.perform(.post, "/catalog/a?compress=true")
            #expect(try await !isNoted())
        }
    }
}

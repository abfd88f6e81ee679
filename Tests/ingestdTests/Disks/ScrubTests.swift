import Foundation
import Testing

@testable import ClusterCore
@testable import ingestd

struct ScrubTests {
    @Test func aFileThatCannotBeOpenedIsReportedUntilItIsReadable() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("content", to: "data")
            let peer = api.daemon.peer
            let scrubber = try DiskScrubber(
                peer.transfers, dataDirectory: peer.storage, bytesPerSecond: nil, period: .zero)
            let copy = try #require(peer.storage.store.copies.first)
            let path = try #require(peer.storage.store.path(of: copy))
            func isListedAsIntact() async throws -> Bool? {
                try await peer.driver.read { $0.shard(copy.shard)?.copy(on: peer.id)?.isGood }
            }

            // Unlike missing permissions, a link to itself also stops root.
            try FileManager.default.moveItem(atPath: path, toPath: path + ".away")
            try FileManager.default.createSymbolicLink(atPath: path, withDestinationPath: path)
            #expect(try await scrubber.inspect(copy) == .damaged)
            #expect(try await isListedAsIntact() == false)

            try FileManager.default.removeItem(atPath: path)
            try FileManager.default.moveItem(atPath: path + ".away", toPath: path)
            #expect(try await scrubber.inspect(copy) == .whole)
            #expect(try await isListedAsIntact() == true)
        }
    }

    @Test(arguments: [0, 1])
    func aLateReportOfDamageSparesTheFileThatHasReplacedIt(diskCount: Int) async throws {
        try await InProcessAPI.run(diskCount: diskCount) { api in
            let peer = api.daemon.peer
            _ = try await api.add(["file": "content"], "name=first")
            let holder = try await peer.driver.read { $0.holders[0].peer }
            let store = (peer.storage.disks[holder] ?? peer.storage).store
            let copy = try #require(store.copies.first)
            #expect(store.condemn(copy, lastClaim: store.lastClaim(on: copy)))
            _ = try await api.add(["file": "content"], "name=second")
            try await peer.driver.perform(
                .markDamaged(holder, shard: copy.shard, generation: copy.generation))
            let listed = try await peer.driver.read { $0.shard(copy.shard)?.copy(on: holder) }
            #expect(listed?.isGood == true)
        }
    }
}

import ClusterCore
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import Testing

@testable import EditService

@Suite(.serialized) struct SpareUploadTests {
    @Test func aWriteInASeriesCostsOneCommandAndItsSpareExpires() async throws {
        try await StandalonePeer.run { peer in
            // On a slow machine, a spare upload can expire between two writes.
            var isChained = false
            for number in 0..<50 where !isChained {
                try await peer.write("\(number)", at: "\(number)")
                let state = try await peer.state()
                let uploads = try await peer.writes().suffix(2).map { state.upload($0.id.stackID) }
                isChained = number > 0 && uploads[1]?.openedIndex == uploads[0]?.endedIndex
                #expect(state.openUploadCount == 0 && state.checkInvariants().isEmpty)
            }
            #expect(isChained)
            #expect(try await peer.text(at: "1") == "1")
            try await peer.peer.driver.releaseIdleReservations(on: [peer.peer.id])
            try await peer.wait { $0.allOpenUploads.isEmpty }
            #expect(try await peer.state().peer(peer.peer.id)?.reservedByteCount == 0)
        }
    }

    @Test func onlyAWriteThatFollowsAnotherOpensASpare() async throws {
        try await StandalonePeer.run { peer in
            let (state, plan) = (try await peer.state(), try Self.plan(on: peer))
            var spares = SpareUploads()
            let successors = [0, 10, 11].map {
                spares.adapt(plan, successor: .random(), in: state, at: .seconds($0)).successor
            }
            #expect(successors.map { $0 != nil } == [false, false, true])
            #expect(spares.expire(at: .seconds(20)) { $0 == plan.upload }.isEmpty)
            #expect(spares.expire(at: .seconds(21)) { _ in false }.isEmpty)
            #expect(spares.expire(at: .seconds(22)) { _ in false }.first == successors[2]?.id)
            #expect(spares.isEmpty)
        }
    }

    @Test func aWriteWithAQuotaOrALargeOneOpensNoSpare() async throws {
        try await StandalonePeer.run { peer in
            let state = try await peer.state()
            var limited = try Self.plan(on: peer)
            limited.quotaByteCount = 1 << 30
            var spares = SpareUploads()
            for plan in [limited, limited, try Self.plan(on: peer, byteCount: 17 << 20)] {
                _ = spares.adapt(plan, successor: .random(), in: state, at: .zero)
            }
            #expect(spares.isEmpty)
        }
    }

    @Test func anIndexIsReservedWhenItsUploadOpens() async throws {
        try await StandalonePeer.run { peer in
            let layer = LayerBuilder(
                try peer.destination().plan(), peer: peer.peer.commits, reader: peer.reader)
            try await layer.open()
            let blocks = try (0..<300).flatMap { try StandalonePeer.file("\($0)").blocks }
            for block in blocks { try await layer.append(block.cid, block.bytes) }
            _ = try await layer.seal(root: blocks[0].cid)
            let state = try await peer.state()
            let id = try #require(state.index(ofLayout: layer.id)).upload
            let index = try #require(state.upload(id))
            #expect(state.shards(ofUpload: id).first?.decision.logIndex == index.openedIndex)
            await layer.abort(reason: "the test is complete")
        }
    }

    private static func plan(on peer: StandalonePeer, byteCount: Int = 1000) throws
        -> CommitMachine.Plan
    {
        var destination = try peer.destination()
        destination.options.expectedByteCount = byteCount
        return destination.plan()
    }
}

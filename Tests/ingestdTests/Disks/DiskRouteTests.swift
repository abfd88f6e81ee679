import HTTPTypes
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import IngestServer
@testable import ingestd

/// A standalone daemon whose state also has the server "b", on host "rack", with two empty disks.
struct DiskRouteTests {
    private let server: PeerID
    private let disks: [PeerID]

    init() throws {
        let ids = try [UInt8](1...3).map { try PeerID(publicKey: Array(repeating: $0, count: 32)) }
        (server, disks) = (ids[0], Array(ids[1...]))
    }

    private func addServer(to api: InProcessAPI) async throws {
        let driver = api.daemon.peer.driver
        let join = PeerJoin(
            peer: server, name: "b", host: "rack", storageID: .random(), capacityByteCount: 0)
        try await driver.perform(.joinPeer(join))
        try await driver.perform(.disk(.configure(server, storesShards: false, failureDomain: nil)))
        for (number, disk) in disks.enumerated() {
            let join = DiskJoin(
                disk: disk, owner: server, storageID: .random(), path: "/mnt/d\(number)", epoch: 1,
                capacityByteCount: 1 << 30)
            try await driver.perform(.disk(.attach(join)))
        }
    }

    private func listed(_ api: InProcessAPI) async throws -> [DiskDocument] {
        try await api.send(.get, "/disks", as: "read").lines(DiskDocument.self)
    }

    @Test func aPeerWithoutDisksIsOneDiskAndGetsNoNewFields() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addTree(["a": "content"])
            let id = api.daemon.peer.id.description
            let found = try await listed(api)
            #expect(found.map(\.id) == [id] && found[0].path == nil && found[0].files > 0)
            for path in ["/peers", "/shards/\(root)", "/balance", "/datasets", "/health/report"] {
                let text = try await api.send(.get, path).text
                #expect(!text.contains("\"disk") && !text.contains("_disk"), "\(path)")
            }
            let refused = try await api.send(.delete, "/disks/\(id)?accept-loss=true")
            #expect(refused.status == 409 && refused.text.contains("peers rm"))
        }
    }

    @Test func aPeerHasTheSumOfItsDisks() async throws {
        try await InProcessAPI.run { api in
            try await addServer(to: api)
            try await api.daemon.peer.driver.perform(
                .disk(.setFault(disks[1], by: server, DiskFailure(.hung, detail: "for 30s"))))
            let peers = try await api.send(.get, "/peers").lines(PeerDocument.self)
            let storage = try #require(peers.first { $0.peername == "b" }?.storage)
            #expect(peers.count == 2 && storage.capacityBytes == 2 << 30 && storage.state == "up")
            #expect(storage.disks == 2 && storage.failedDisks == 1)
            let found = try await listed(api).filter { $0.peername == "b" }
            #expect(found.map(\.state) == ["up", "failed"] && found[1].fault?.kind == "hung")
            let balance = try await api.send(.get, "/balance").json(BalanceDocument.self)
            #expect(balance.peers.count == 2 && balance.disks?.count == 3)
            #expect(balance.peers.first { $0.name == "b" }?.capacityBytes == 2 << 30)
        }
    }

    @Test func aPlanNamesPeersAndDisks() async throws {
        try await InProcessAPI.run { api in
            try await addServer(to: api)
            let plan = try await api.send(
                .post, "/plans?replication=2&user-allocations=\(server)",
                body: #"{"file_bytes":[1000]}"#
            ).json(PlanAnswer.self)
            #expect(plan.shards == [[server.description]])
            #expect(plan.disks?.first?.sorted() == disks.map(\.description).sorted())
        }
    }

    @Test func anAdminDrainsAndRemovesOneDisk() async throws {
        try await InProcessAPI.run { api in
            try await addServer(to: api)
            let path = "/disks/\(disks[0])"
            #expect(try await api.send(.post, path + "/drain", as: "manage").status == 403)
            #expect(try await api.send(.post, path + "/drain").status == 204)
            #expect(
                try await listed(api).filter { $0.isSpare == true }.map(\.name) == ["b:/mnt/d0"])
            let peers = try await api.send(.get, "/peers").lines(PeerDocument.self)
            #expect(peers.allSatisfy { $0.storage?.state == "up" })
            #expect(try await api.send(.delete, path + "/drain").status == 204)
            #expect(try await listed(api).allSatisfy { $0.state == "up" })
            #expect(try await api.send(.delete, "/peers/\(disks[0])").status == 404)
            #expect(try await api.send(.delete, path).status == 204)
            #expect(try await api.send(.delete, path).status == 404)
            #expect(try await api.send(.delete, "/disks/\(server)").status == 404)
        }
    }

    @Test(arguments: [("b", 3), ("rack", 3), ("b:/mnt/d1", 1), ("/mnt/d0", 1), ("other", 0)])
    func aFailurePreviewTakesAPeerAHostOrADisk(name: String, count: Int) async throws {
        try await InProcessAPI.run { api in
            try await addServer(to: api)
            let found = try await api.daemon.peer.driver.read { $0.failureCandidates(named: name) }
            #expect(found.joined().count == count)
            let status = try await api.send(.get, "/overview?without=\(name)").status
            #expect(status == (count == 0 ? 404 : 200))
        }
    }

    @Test func anErrorNamesADiskByItsPeerAndPath() async throws {
        try await InProcessAPI.run { api in
            try await addServer(to: api)
            let refusal = Refusal.noSpaceToExtend(disks[0], neededByteCount: 9, freeByteCount: 1)
            let problem = await Problem(.noSpace, "\(refusal)").namingDisks(
                in: api.daemon.peer.driver)
            #expect(problem.message.hasPrefix("disk b:/mnt/d0 has 1 "))
        }
    }
}

import Foundation
import HTTPTypes
import IngestAPI
import Multiformats
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

/// What the API reports about automatic redundancy, on a daemon whose state gains or loses disks.
@Suite(.serialized) struct AutomaticRedundancyRouteTests {
    private func run(diskCount: Int, _ body: (InProcessAPI) async throws -> Void) async throws {
        try await InProcessAPI.run(diskCount: diskCount) { api in
            try await api.addToken("ml", writes: ["ml-*"])
            try await api.addVersions("own", to: "ml-data", as: "ml")
            try await api.addVersions("other", to: "private")
            try await body(api)
        }
    }

    /// - Parameter scale: The size of each disk, relative to those of the daemon.
    private func addServer(diskCount: UInt8, scale: Double = 1, to api: InProcessAPI) async throws {
        let driver = api.daemon.peer.driver
        let size = try #require(try await driver.read { $0.holders.first?.capacityByteCount })
        let ids = try (0...diskCount).map { try PeerID(publicKey: Array(repeating: $0, count: 32)) }
        let join = PeerJoin(
            peer: ids[0], name: "b", host: "rack", storageID: .random(), capacityByteCount: 0)
        try await driver.perform(.joinPeer(join))
        try await driver.perform(.disk(.configure(ids[0], storesShards: false, failureDomain: nil)))
        for (number, disk) in ids.dropFirst().enumerated() {
            let join = DiskJoin(
                disk: disk, owner: ids[0], storageID: .random(), path: "/mnt/d\(number)", epoch: 1,
                capacityByteCount: Int(Double(size) * scale))
            try await driver.perform(.disk(.attach(join)))
        }
    }

    private func policy(of name: String, _ api: InProcessAPI) async throws -> CatalogEntry.Policy {
        try await api.send(.get, "/catalog/" + name).json(CatalogEntry.self).policy
    }

    private func unprotected(_ api: InProcessAPI, as label: String = "admin") async throws
        -> [HealthReport.Issue]
    {
        try await api.health(as: label).issues.filter { $0.code == "unprotected" }
    }

    private func plan(_ query: String, adding disks: String, _ api: InProcessAPI) async throws
        -> CapacityDocument
    {
        let body = #"{"file_bytes":[],"change":{"add":[\#(disks)]}}"#
        let answer = try await api.send(.post, "/plans?" + query, body: body).json(PlanAnswer.self)
        return try #require(answer.capacity)
    }

    @Test func onlyAChoiceOfTheClusterIsMarkedAsAutomatic() async throws {
        try await run(diskCount: 4) { api in
            for label in ["admin", "ml"] {
                #expect(try await api.health(as: label).automaticRedundancy?.erasure == "2+2")
            }
            #expect(try await policy(of: "private", api).isAutomatic == true)
            try await api.perform(.post, "/catalog/private?replication=1")
            #expect(try await policy(of: "private", api).isAutomatic == nil)
            #expect(
                try await api.health(as: "admin").notes.contains { $0.contains("--copies auto") })
            try await api.perform(.post, "/catalog/private?replication=auto")
            let chosen = try await policy(of: "private", api)
            #expect(chosen.isAutomatic == true && chosen.redundancy?.erasure == "2+2")
        }
    }

    @Test func aCodeThatNoLongerFitsIsReportedUntilItIsChosenAgain() async throws {
        try await run(diskCount: 4) { api in
            let driver = api.daemon.peer.driver
            let disk = try await driver.read { $0.holders[0].peer }
            try await driver.perform(.disk(.setDraining(disk, true)))
            let issue = try #require(try await unprotected(api).first)
            #expect(
                issue.message
                    == "3 disks remain, too few for erasure code 2+2 in ml-data and private")
            #expect(issue.remedy.hasPrefix("add 1 disk, or convert to 2 replicas"))
            #expect(
                try await unprotected(api, as: "ml").first?.message.hasSuffix("in ml-data") == true)
            try await api.perform(.post, "/catalog/ml-data?replication=auto", as: "ml")
            #expect(try await unprotected(api, as: "ml").isEmpty)
            #expect(try await unprotected(api).first?.message.hasSuffix("in private") == true)
        }
    }

    /// The first disk would otherwise take the whole file system, and make the others look small.
    @Test func disksOnOneFileSystemGetEqualCapacitiesEvenIfSomeOpenLate() async throws {
        try await InProcessAPI.run(diskCount: 4) { configuration in
            for disk in configuration.disks.paths.dropFirst() {
                for number in 0..<3000 {
                    let leftover = "\(disk)/staging/\(number)"
                    #expect(throws: Never.self) {
                        try FileManager.default.createDirectory(
                            atPath: leftover, withIntermediateDirectories: true)
                    }
                }
            }
        } _: { api in
            let sizes = try await api.daemon.peer.driver.read {
                $0.holders.map(\.capacityByteCount)
            }
            #expect(try #require(sizes.max()) < #require(sizes.min()) * 5 / 4)
        }
    }

    @Test func aCodeThatCannotFollowTheChoiceIsAnIssue() async throws {
        try await run(diskCount: 4) { api in
            try await addServer(diskCount: 1, scale: 4, to: api)
            let issue = try #require(try await unprotected(api, as: "ml").first)
            #expect(issue.message == "erasure code 2+2 in ml-data survives no server failure")
            #expect(issue.remedy.hasSuffix("`ingest-cli dataset set NAME --copies auto`"))
        }
    }

    @Test func aPendingConversionIsANote() async throws {
        try await run(diskCount: 7) { api in
            try await addServer(diskCount: 7, to: api)
            #expect(try await unprotected(api).isEmpty)
            let note = try #require(try await api.health(as: "ml").notes.first)
            #expect(
                note.hasPrefix("erasure code 4+2 in ml-data survives less than erasure code 4+4"))
        }
    }

    @Test func aSmallServerIsNamedIfItWouldHaveMattered() async throws {
        try await run(diskCount: 4) { api in
            try await addServer(diskCount: 4, scale: 0.1, to: api)
            let notes = try await api.health(as: "admin").notes
            #expect(notes.contains { $0.hasPrefix("the automatic redundancy ignores b ") })
        }
    }

    @Test func aPlanChoosesForItsDisks() async throws {
        try await run(diskCount: 4) { api in
            let driver = api.daemon.peer.driver
            let size = try await driver.read { $0.holders[0].capacityByteCount }
            let two = ["b", "c"].map { #"{"server":"\#($0)","count":4,"bytes":\#(size)}"# }
                .joined(separator: ",")
            // The code of the dataset survives a server there, so it stays.
            let expected = [
                "": "4+2", "name=private": "2+2", "name=private&replication=auto": "4+2",
                "replication=3": "3",
            ]
            for (query, redundancy) in expected {
                #expect(
                    try await plan(query, adding: two, api).redundancy.description == redundancy)
            }
        }
    }

    @Test func aPlanAllowsForTheSecondReplicasOfStoredData() async throws {
        try await run(diskCount: 0) { api in
            let size = try await api.daemon.peer.driver.read { $0.holders[0].capacityByteCount }
            let disk = #"{"server":"b","count":1,"bytes":\#(size)}"#
            let capacity = try await plan("name=private", adding: disk, api)
            #expect(capacity.redundancy.phrase == "2 replicas")
            #expect(try #require(capacity.moves).repairBytes > 0)
        }
    }
}

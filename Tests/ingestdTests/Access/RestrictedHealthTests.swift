import HTTPTypes
import IngestAPI
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

/// The token `ml` writes `ml-*`, and reads `shared`.
@Suite(.serialized) struct RestrictedHealthTests {
    /// What a remedy may recommend to a restricted token with the read scope.
    private static let permitted = ["status NAME --", "uploads abort", "draft discard"]

    private func run(quota: Int? = nil, _ body: (InProcessAPI) async throws -> Void) async throws {
        try await InProcessAPI.run {
            $0.timers.capacity = .seconds(3600)
        } _: { api in
            try await api.addToken("ml", writes: ["ml-*"], reads: ["shared"], quota: quota)
            try await api.addVersions("own", to: "ml-data", as: "ml")
            for name in ["shared", "private"] { try await api.addVersions(name, to: name) }
            try await body(api)
        }
    }

    /// Also checks what holds for every report.
    private func report(_ api: InProcessAPI) async throws -> HealthReport {
        let reply = try await api.send(.get, "/health/report", as: "ml")
        #expect(!reply.text.contains("private"))
        for rest in reply.text.split(separator: "ingest-cli ").dropFirst() {
            #expect(Self.permitted.contains(where: rest.hasPrefix), "\(rest)")
        }
        let report = try reply.json(HealthReport.self)
        #expect(report.isRestricted == true)
        return report
    }

    @Test func anotherTeamsLossChangesNothing() async throws {
        try await run { api in
            let before = try await report(api)
            #expect(before.health == "healthy" && before.roots["healthy"] == 2)
            #expect(before.summary?.uploads.message == "accepted")
            try await api.loseShards(listedAt: "/shards/private")
            let cluster = try await api.health(as: "read")
            #expect(cluster.health == "unavailable" && cluster.isRestricted == nil)
            var after = try await report(api)
            after.capacity = before.capacity
            #expect(after == before)
        }
    }

    @Test(arguments: ["ml-data", "shared"])
    func theLossOfAVisibleDatasetIsReported(name: String) async throws {
        try await run { api in
            for lost in [name, "private"] { try await api.loseShards(listedAt: "/shards/" + lost) }
            let found = try await report(api)
            #expect(found.health == "unavailable" && found.shards.unavailable == 1)
            #expect(found.issues.map(\.code) == ["shards_lost"])
            #expect(found.issues.flatMap(\.roots).map(\.name) == [name])
            #expect(found.summary?.data.isCritical == true)
        }
    }

    @Test func theLossOfADraftIsReported() async throws {
        try await run { api in
            try await api.signed(
                "PUT /ml-data/object", String(repeating: "x", count: 9000), as: "ml")
            #expect(try await report(api).drafts?["healthy"] == 1)
            let lost = try await api.loseShards(listedAt: "/drafts/shards?name=ml-data&draft=s3")
            let found = try await report(api)
            #expect(found.health == "unavailable" && found.drafts?["unavailable"] == 1)
            #expect(found.issues.first?.drafts == ["s3 of ml-data"])
            #expect(try await api.send(.get, "/shards/\(lost[0])/why", as: "ml").status == 200)
        }
    }

    @Test func aRootThatIsSharedHasTheVisibleName() async throws {
        try await run { api in
            try await api.addVersions("own", to: "private-twin")
            try await api.loseShards(listedAt: "/shards/private-twin")
            #expect(try await report(api).issues.flatMap(\.roots).map(\.name) == ["ml-data"])
        }
    }

    @Test func rejectedUploadsAreReported() async throws {
        try await run { api in
            _ = try await Team(api).open("name=private-upload")
            let peer = api.daemon.peer
            try await peer.driver.perform(.setCapacity(peer.id, byteCount: 1000))
            try await peer.driver.perform(.setMode(.readOnly, isOn: true))
            let found = try await report(api)
            #expect(Set(found.issues.map(\.code)) == ["no_capacity", "read_only"])
            #expect(found.summary?.uploads.isCritical == true && found.capacity?.totalBytes == 0)
        }
    }

    @Test func whatFitsStaysWithinTheQuota() async throws {
        try await run(quota: 1 << 20) { api in
            func capacities() async throws -> [CapacityDocument] {
                let plan = try await api.send(
                    .post, "/plans", as: "ml", body: "{\"file_bytes\":[]}")
                let found = [
                    try plan.json(PlanAnswer.self).capacity, try await report(api).capacity,
                ]
                return try found.map { try #require($0) }
            }
            let usage = try await api.send(.get, "/usage", as: "ml").json(UsageDocument.self)
            for capacity in try await capacities() {
                #expect(capacity.totalBytes == 1 << 20 - usage.usedBytes)
                #expect(capacity.isLimitedByQuota == true)
            }
            #expect(try await report(api).health == "healthy")
            try await api.addToken("smaller", owner: "ml", quota: usage.usedBytes)
            #expect(try await capacities().map(\.totalBytes) == [0, 0])
            let found = try await report(api)
            #expect(found.issues.map(\.code) == ["no_capacity"])
            #expect(found.summary?.uploads.isCritical == true)
            #expect(try await api.health(as: "admin").capacity?.isLimitedByQuota == nil)
        }
    }

    @Test func onlyTheShardsOfVisibleDatasetsAreExplained() async throws {
        try await run { api in
            for (name, status) in [("ml-data", 200), ("shared", 200), ("private", 404)] {
                let table = try await api.send(.get, "/shards/" + name).json(
                    IngestAPI.ShardTable.self)
                let why = try await api.send(.get, "/shards/\(table.shards[0].cid)/why", as: "ml")
                #expect(why.status == status, "\(name)")
            }
        }
    }
}

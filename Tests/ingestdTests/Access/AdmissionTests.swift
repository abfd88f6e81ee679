import HTTPTypes
import IngestAPI
import ShardPlanner
import Testing

@testable import IngestServer
@testable import ingestd

/// A limit refuses an upload before its body, and the refusal names the idle data that holds the space.
@Suite(.serialized) struct AdmissionTests {
    private static func open(_ team: Team, byteCount: Int, _ query: String = "") async throws
        -> InProcessAPI.Reply
    {
        let length = try #require(HTTPField.Name("Upload-Length"))
        return try await team.send(.post, "/uploads?" + query, headers: [length: "\(byteCount)"])
    }

    /// Sends a part of an upload, and returns its ID.
    private static func begin(_ team: Team, _ query: String, isIdle: Bool) async throws -> String {
        let path = try await team.open(query + "&shard-size=300000")
        #expect(try await team.append(Team.content(900_000), to: path).status == 204)
        let id = try #require(UploadID(String(path.dropFirst("/uploads/".count))))
        if isIdle {
            team.api.daemon.peer.uploadActivity.note(
                .ended(isCut: true), of: id, at: .now - .seconds(3600))
        }
        return id.description
    }

    @Test func aKnownSizeBeyondTheQuotaOpensNoUpload() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "2MiB")
            let edits = ["name=d&target=f", "name=d&target=f&draft=w"]
            for query in ["", "name=d", "format=car"] + edits {
                let refused = try await Self.open(team, byteCount: 3 << 20, query)
                #expect(refused.isOverQuota && refused.text.contains("which has 3 MiB"), "\(query)")
                #expect(try await api.send(.get, "/uploads").body.isEmpty)
                let admitted = try await Self.open(team, byteCount: 2 << 20, query)
                let path = try #require(admitted.headers[.location], "\(admitted.text)")
                #expect(try await team.send(.delete, path).status == 204)
            }
        }
    }

    @Test func aBaseOrCompressionMayMakeALargerUploadFit() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "2MiB")
            let content = Team.content(1_500_000)
            _ = try await team.store(content, "name=d")
            #expect(try await team.upload(content + [1], "name=d").isOverQuota)
            #expect(try await team.upload(content + [1], "name=d&base=d").status == 200)
            #expect(try await team.upload(content + [2], "name=e&compress=true").status == 200)
        }
    }

    @Test func aQuotaRefusalNamesOnlyTheOwnersIdleData() async throws {
        try await InProcessAPI.run { api in
            let lab = try await Team(api, query: "name=lab&scopes=read,ingest&quota=8MiB")
            let idle = try await Self.begin(lab, "name=stopped", isIdle: true)
            let active = try await Self.begin(lab, "name=running", isIdle: false)
            let foreign = try await Self.begin(Team(api), "name=foreign", isIdle: true)
            _ = try await lab.store(Team.content(50_000), "name=d&target=f&draft=night")
            _ = try await lab.store(Team.content(60_000), "name=d&target=g&draft=s3")
            let text = try await Self.open(lab, byteCount: 8 << 20).text
            let named = try #require(text.firstRange(of: "upload \(idle) to stopped"), "\(text)")
            let advice = try #require(text.firstRange(of: "larger quota"))
            #expect(named.upperBound < advice.lowerBound)
            #expect(text.contains("uploads abort \(idle)") && text.contains("draft night of d"))
            #expect(!text.contains(active) && !text.contains(foreign) && !text.contains("s3"))
        }
    }

    @Test func aRefusalRecommendsOnlyWhatTheTokenMayRun() async throws {
        try await InProcessAPI.run { api in
            let writer = try await Team(api, query: "name=lab&scopes=ingest&quota=1MiB")
            let manager = try await Team(api, query: "name=lab&scopes=ingest,manage")
            _ = try await writer.store(Team.content(50_000), "name=my%20data&target=f&draft=w")
            let text = try await Self.open(writer, byteCount: 2 << 20).text
            #expect(text.contains("draft w of my data") && !text.contains("draft discard"))
            #expect(
                try await Self.open(manager, byteCount: 2 << 20).text
                    .contains("draft discard 'my data' --draft w`"))
        }
    }

    @Test func aRefusalForSpaceNamesWhatTheTokenMaySee() async throws {
        try await InProcessAPI.run(settings: "storage:\n  capacity: 32MiB\n") { api in
            let lab = try await Team(api, query: "name=lab&scopes=read,ingest&dataset=lab-*")
            let other = try await Team(api, scopes: "read,ingest")
            let own = try await Self.begin(lab, "name=lab-raw", isIdle: true)
            let foreign = try await Self.begin(other, "name=secret", isIdle: true)
            let restricted = try await Self.open(lab, byteCount: 1 << 30, "name=lab-new")
            #expect(restricted.status == 507 && restricted.text.contains(own))
            #expect(!restricted.text.contains(foreign) && !restricted.text.contains("secret"))
            let text = try await Self.open(other, byteCount: 1 << 30).text
            #expect(text.contains(own) && text.contains("uploads abort \(foreign)"))
        }
    }

    @Test func healthAndS3NameTheIdleDataOfAFullStore() async throws {
        try await InProcessAPI.run(settings: "storage:\n  capacity: 4MiB\n") { api in
            let team = try await Team(api)
            _ = try await team.store(Team.content(3_870_000), "name=d&target=f&draft=night")
            let report = try await api.send(.get, "/health/report").json(HealthReport.self)
            let remedy = try #require(report.issues.first { $0.code == "nearly_full" }).remedy
            #expect(remedy.hasPrefix("idle uploads and drafts hold 3.6 MiB: draft night of d"))
            try await api.signed("PUT /bucket")
            let put = try await api.trySigned(
                "PUT /bucket/key", String(repeating: "x", count: 2 << 20))
            #expect(put.status == 507 && put.text.contains("draft night of d"), "\(put.text)")
        }
    }
}

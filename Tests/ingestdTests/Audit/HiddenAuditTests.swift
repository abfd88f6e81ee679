import HTTPTypes
import IngestAPI
import Testing

struct HiddenAuditTests {
    @Test func aReaderOfAnotherOwnerLearnsThatEntriesAreHidden() async throws {
        try await InProcessAPI.run { api in
            let lab = try await Team(api, query: "scopes=ingest&name=lab")
            _ = try await lab.add(["f": "1"], "name=feed")
            let reader = try await Team(api, query: "scopes=read&name=reader")
            let page = try await reader.send(.get, "/audit?dataset=feed").json(
                AuditPageDocument.self)
            #expect(page.entries.isEmpty && page.restricted == true)
            let all = try await api.send(.get, "/audit?dataset=feed").json(AuditPageDocument.self)
            #expect(!all.entries.isEmpty && all.restricted == nil)
        }
    }
}

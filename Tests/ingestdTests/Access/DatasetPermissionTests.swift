import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

@Suite(.serialized) struct DatasetPermissionTests {
    @Test(
        arguments: [
            "read", "read,ingest", "read,manage", "ingest,manage", "admin",
            "read,ingest,manage&dataset=d&read-dataset=*", "read,ingest,manage&read-dataset=d",
        ], [true, false])
    func permissionsPredictWhichRequestsAreRefused(scopes: String, isOwner: Bool) async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "name=lab&scopes=" + scopes)
            try await api.addTree(["f": "1"], "name=d")
            for draft in ["a", "b"] {
                try await api.put([draft: "2"], "name=d&target=/&draft=" + draft)
            }
            _ = try await Team(api, query: "name=other&scopes=ingest")
            let owner = isOwner ? "lab" : "other"
            try await api.perform(.post, "/catalog/d/transfer?to=" + owner)
            let reply = try await team.send(.get, "/catalog/d/permissions")
            guard isOwner || scopes != "ingest,manage" else {
                #expect(reply.status == 404)
                return
            }
            let outcomes = [
                "edit": try await team.send(.post, "/drafts/commit?name=d&draft=a"),
                "change": try await team.send(.put, "/catalog/d/tags/t"),
                "remove": try await team.send(.delete, "/drafts?name=d&draft=b&owner=" + owner),
            ]
            #expect(
                try reply.json([String: Bool].self) == outcomes.mapValues { $0.status == 200 },
                "\(outcomes.mapValues(\.text))")
        }
    }
}

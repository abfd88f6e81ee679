import IngestAPI
import Testing

struct IfAbsentTests {
    private static let query = "name=set&target=/&if-absent=true"

    @Test(arguments: [true, false])
    func anUploadReplacesNoFile(hasLength: Bool) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["d/old": "old"], "name=set")
            let refused = try await api.post(
                ["d/new": "new", "d/old": "other"], Self.query, hasLength: hasLength)
            #expect(refused.status == 412)
            #expect(try await api.newestVersion(of: "set").version == 1)
            #expect(try await api.openUploadCount() == 0)

            let accepted = try await api.post(
                ["d/new": "new", "d/old": "old"], Self.query, hasLength: hasLength)
            #expect(accepted.status == 200)
            #expect(try await api.send(.get, "/ipfs/set/d/new").text == "new")
        }
    }

    @Test(arguments: ["name=set&if-absent=true", "name=set&target=/&draft=job&if-absent=true"])
    func theConditionIsRefusedWhereItWouldBeIgnored(query: String) async throws {
        try await InProcessAPI.run { api in
            let reply = try await api.post(["f": "text"], query)
            #expect(reply.status == 400)
        }
    }
}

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

    @Test(arguments: [true, false])
    func anUploadReplacesOnlyWhatItHasSeen(hasLength: Bool) async throws {
        try await InProcessAPI.run { api in
            func put(_ path: String, since version: Int) async throws -> Int {
                let query = "name=set&target=/&if-unchanged-since=\(version)"
                return try await api.post([path: "late"], query, hasLength: hasLength).status
            }
            try await api.addTree(["d/a": "1", "d/b": "1"], "name=set")
            try await api.addTree(["d/a": "2", "d/b": "1", "d/c": "2"], "name=set")

            #expect(try await put("d/a", since: 1) == 412)
            #expect(try await put("d/c", since: 1) == 412)
            #expect(try await put("d/b", since: 0) == 412)
            #expect(try await api.newestVersion(of: "set").version == 2)
            #expect(try await api.openUploadCount() == 0)

            #expect(try await put("d/b", since: 1) == 200)
            #expect(try await put("d/a", since: 2) == 200)
            #expect(try await api.send(.get, "/ipfs/set/d/a").text == "late")
        }
    }

    @Test(arguments: [
        "name=set&if-absent=true", "name=set&target=/&draft=job&if-absent=true",
        "name=set&if-unchanged-since=1", "name=set&target=/&draft=job&if-unchanged-since=1",
        "name=set&target=/&if-unchanged-since=",
    ])
    func theConditionIsRefusedWhereItWouldBeIgnored(query: String) async throws {
        try await InProcessAPI.run { api in
            let reply = try await api.post(["f": "text"], query)
            #expect(reply.status == 400)
        }
    }
}

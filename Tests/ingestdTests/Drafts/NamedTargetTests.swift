import HTTPTypes
import IngestAPI
import Testing

@testable import ingestd

/// A delayed request must not take a later version or draft than the one that its client saw.
struct NamedTargetTests {
    private static func seen(_ number: Int) -> HTTPFields { [.ifMatch: "\"\(number)\""] }

    @Test func aRepeatedRemovalOfANameSparesTheNextVersion() async throws {
        try await InProcessAPI.run { api in
            for text in ["1", "2", "3"] { _ = try await api.addTree(["a": text], "name=data") }
            let first = try await api.send(.delete, "/pins/data", headers: Self.seen(3))
            let late = try await api.send(.delete, "/pins/data", headers: Self.seen(3))
            #expect([first.status, late.status] == [200, 409])
            #expect(try await api.newestVersion(of: "data").version == 2)
        }
    }

    @Test(arguments: ["DELETE /drafts", "POST /drafts/commit"])
    func aRequestForOneDraftSparesItsSuccessor(line: String) async throws {
        try await InProcessAPI.run { api in
            let words = line.split(separator: " ")
            let method = try #require(HTTPRequest.Method(String(words[0])))
            let target = "\(words[1])?name=data&draft=job"
            func write(_ path: String) async throws -> Int {
                _ = try await api.put([path: path], "name=data&target=/&draft=job")
                return try #require(await api.send(.get, "/drafts").json(DraftDocument.self).id)
            }
            let id = try await write("a")
            #expect(try await write("b") == id)
            #expect(try await api.send(method, target, headers: Self.seen(id)).status == 200)
            let successor = try await write("c")
            #expect(try await api.send(method, target, headers: Self.seen(id)).status == 404)
            #expect(try await write("d") == successor)
        }
    }

    @Test func theDefaultDraftSparesThoseOfJobs() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.put(["a": "job"], "name=data&target=/&draft=job")
            let bare = try await api.send(.post, "/drafts/commit?name=data")
            #expect(bare.isProblem(.ambiguousReference) && bare.text.contains("only others (job)"))
            let named = try await api.send(.post, "/drafts/commit?name=data&draft=s3")
            #expect(named.isProblem(.draftNotFound))
            _ = try await api.put(["b": "bucket"], "name=data&target=/&draft=s3")
            #expect(try await api.send(.delete, "/drafts?name=data").isProblem(.badParameter))
            let listed = try await api.send(.get, "/drafts").lines(DraftDocument.self)
            #expect(listed.map(\.isDefault) == [false, true])
            _ = try await api.edit("/drafts/commit?name=data")
            #expect(try await api.draftNames() == ["job"])
        }
    }
}

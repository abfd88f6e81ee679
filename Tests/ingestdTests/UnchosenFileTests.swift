import HTTPTypes
import IngestAPI
import Testing

@testable import ingestd

/// A browser sends a file input without a chosen file as an empty part with an empty file name.
struct UnchosenFileTests {
    private static let settings = "api:\n  cors-origins: http://localhost\n"

    private func submit(
        _ files: [(name: String, content: String)], to target: String, through api: InProcessAPI,
        isBrowser: Bool = true
    ) async throws -> InProcessAPI.Reply {
        let parts = files.map {
            "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"\($0.name)\"\r\n"
                + "Content-Type: application/octet-stream\r\n\r\n\($0.content)\r\n"
        }
        var headers: HTTPFields = [.contentType: "multipart/form-data; boundary=b"]
        if isBrowser { headers[.origin] = "http://localhost" }
        return try await api.send(
            .post, target, headers: headers, body: parts.joined() + "--b--\r\n")
    }

    @Test(arguments: ["name=set", "name=set&target=f", "name=set&target=f&draft=work"])
    func aFormWithNothingElseChangesNothing(query: String) async throws {
        try await InProcessAPI.run(settings: Self.settings) { api in
            _ = try await api.add(["f": "kept"], "name=set")
            let reply = try await submit([("", "")], to: "/add?" + query, through: api)
            #expect(reply.status == 400)
            #expect(try await api.versionNumbers(of: "set") == [1])
            #expect(try await api.daemon.peer.driver.read { $0.allDrafts.isEmpty })
        }
    }

    @Test func besideAFileItAddsNoEntry() async throws {
        try await InProcessAPI.run(settings: Self.settings) { api in
            let target = "/add?wrap-with-directory=true"
            let with = try await submit([("", ""), ("a", "1"), ("", "")], to: target, through: api)
            let without = try await submit([("a", "1")], to: target, through: api)
            #expect(with.status == 200)
            #expect(
                try with.lines(AddedOutput.self).map(\.cid)
                    == without.lines(AddedOutput.self).map(\.cid))
        }
    }

    @Test(arguments: [("/add", "", false), ("/api/v0/add", "", true), ("/add", "content", true)])
    func unnamedContentIsStillAFile(path: String, content: String, isBrowser: Bool) async throws {
        try await InProcessAPI.run(settings: Self.settings) { api in
            let reply = try await submit(
                [("", content)], to: path, through: api, isBrowser: isBrowser)
            #expect(reply.status == 200)
            let sizes = try await api.daemon.peer.driver.read {
                $0.savedPins.map(\.record.contentByteCount)
            }
            #expect(sizes == [content.count])
        }
    }
}

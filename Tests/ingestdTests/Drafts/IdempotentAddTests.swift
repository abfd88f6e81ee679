import HTTPTypes
import IngestAPI
import PeerRuntime
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

struct IdempotentAddTests {
    @Test(arguments: ["wrap-with-directory=true", "target=a", "target=a&draft=s3"])
    func aRepeatedAddDoesNotUndoALaterWrite(options: String) async throws {
        try await InProcessAPI.run { api in
            func add(_ text: String, key: String) async throws -> AddedOutput {
                let form = InProcessAPI.form(["a": text])
                let headers: HTTPFields = [
                    .contentType: "multipart/form-data; boundary=b",
                    .contentLength: "\(form.count)",
                    .idempotencyKey: key,
                ]
                return try await api.send(
                    .post, "/add?name=docs&" + options, headers: headers, bytes: form
                )
                .json(AddedOutput.self)
            }
            let first = try await add("first", key: "1")
            _ = try await add("second", key: "2")
            let repeated = try await add("first", key: "1")
            #expect(repeated.cid == first.cid && repeated.dataset == first.dataset)
            #expect(try await api.signed("GET /docs/a").text == "second")
        }
    }

    @Test func aFailedAddCanBeRepeatedWithItsKey() async throws {
        try await InProcessAPI.run { api in
            let headers: HTTPFields = [
                .contentType: "multipart/form-data; boundary=b", .idempotencyKey: "1",
            ]
            let form = InProcessAPI.form(["a": "text"])
            let cut = try await api.send(
                .post, "/add?name=d", headers: headers, bytes: form.dropLast(9))
            #expect(cut.status == 400)
            #expect(
                try await api.send(.post, "/add?name=d", headers: headers, bytes: form).status
                    == 200)
            #expect(try await api.versionNumbers(of: "d") == [1])
        }
    }

    @Test(arguments: ["PUT /add/d/N?draft=job", "POST /edits/remove?name=d&draft=job&path=N"])
    func aSmallWriteWithAKeyTakesOneCommandInASeries(line: String) async throws {
        try await InProcessAPI.run { api in
            let files = Dictionary(uniqueKeysWithValues: (0..<20).map { ("\($0)", "old") })
            try await api.put(files, "name=d&target=/")
            let words = line.split(separator: " ")
            let method = try #require(HTTPRequest.Method(String(words[0])))
            var commandCounts: [UInt64] = []
            // On a slow machine, a spare upload can expire between two writes.
            for number in 0..<20 where commandCounts.last != 1 {
                let before = api.daemon.peer.driver.position.applied.rawValue
                let target = words[1].replacing("N", with: "\(number)")
                let reply = try await api.sendKeyed(method, String(target), key: "\(number)")
                try #require(reply.status == 200, "\(reply.text)")
                commandCounts.append(api.daemon.peer.driver.position.applied.rawValue - before)
            }
            #expect(commandCounts.last == 1, "\(commandCounts)")
        }
    }

    @Test(arguments: ClusterVersion.served)
    func aRepeatedPutToADraftIsAppliedOnce(clusterVersion: Int) async throws {
        try await InProcessAPI.run(settings: "cluster:\n  max-version: \(clusterVersion)\n") {
            api in
            var summaries: [AddSummary] = []
            for key in ["first", "second", "first"] {
                let reply = try await api.sendKeyed(.put, "/add/d/a?draft=s3", key: key)
                summaries.append(try reply.json(AddSummary.self))
            }
            #expect(summaries[2].warning?.contains("earlier request") == true)
            #expect(summaries[2].draftIdentity == summaries[0].draftIdentity)
            #expect(try await api.signed("GET /d/a").text == "second")
            #expect(try await api.daemon.peer.driver.read { $0.checkInvariants() } == [])
        }
    }

    @Test func concurrentRepetitionsAllSucceedWithOneWrite() async throws {
        try await InProcessAPI.run { api in
            try await api.put(["f": "0"], "name=d&target=/")
            let statuses = try await withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<6 {
                    group.addTask {
                        try await api.sendKeyed(
                            .put, "/add/d/a?draft=job", key: "key", headers: [.ifNoneMatch: "*"]
                        ).status
                    }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(statuses == Array(repeating: 200, count: 6))
            let writes = try await api.daemon.peer.driver.read { $0.allDrafts.flatMap(\.writes) }
            #expect(writes.map(\.changeCount) == [1])
        }
    }
}

extension InProcessAPI {
    /// The body of a PUT is its key.
    fileprivate func sendKeyed(
        _ method: HTTPRequest.Method, _ target: String, key: String, headers: HTTPFields = [:]
    ) async throws -> Reply {
        let body = method == .put ? key : ""
        let own: HTTPFields = [.idempotencyKey: key, .contentLength: "\(body.utf8.count)"]
        return try await send(method, target, headers: headers + own, body: body)
    }
}

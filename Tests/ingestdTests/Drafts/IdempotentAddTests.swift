import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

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
}

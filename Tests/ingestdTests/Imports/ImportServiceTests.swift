import DatasetEditing
import EditService
import Foundation
import IngestAPI
import Pinset
import Testing

@testable import ImportService
@testable import IngestServer
@testable import ingestd

struct ImportServiceTests {
    @Test func variablesTakePrecedenceOverTheSharedFiles() throws {
        let path = NSTemporaryDirectory() + "aws-" + UUID().uuidString
        // A leftover file does not affect other tests.
        defer { try? FileManager.default.removeItem(atPath: path) }
        try """
        [default]
        aws_access_key_id = wrong
        [lab]
        aws_access_key_id = key\r
        aws_secret_access_key=a=b
        aws_session_token = session
        [profile lab]
        region = eu-west-1
        """.write(toFile: path, atomically: true, encoding: .utf8)
        var environment = [
            "AWS_PROFILE": "lab", "AWS_SHARED_CREDENTIALS_FILE": path, "AWS_CONFIG_FILE": path,
        ]
        var account = try S3Account(environment: environment)
        #expect(account.keys?.accessKey == "key" && account.keys?.secret == "a=b")
        #expect(
            try account.address(of: "b", in: account.region).server.authority
                == "b.s3.eu-west-1.amazonaws.com")
        #expect(try account.address(of: "a.b", in: "r").path == "/a.b")

        environment["AWS_ACCESS_KEY_ID"] = "other"
        environment["AWS_SECRET_ACCESS_KEY"] = "secret"
        environment["AWS_ENDPOINT_URL"] = "http://127.0.0.1:9000"
        account = try S3Account(environment: environment)
        #expect(account.keys?.accessKey == "other" && account.sessionToken == nil)
        #expect(try account.address(of: "b", in: "r").server.origin == "http://127.0.0.1:9000")
    }

    @Test func oneOwnersImportsDoNotHoldUpAnothers() {
        func next(_ jobs: [String], busy: [String]) -> String? {
            let origin = { (job: String) in
                ImportWorker.Origin(job: job, owner: String(job.prefix(1)))
            }
            return ImportWorker.next(
                among: jobs.map(origin),
                busy: busy.map {
                    .init(origin: origin(String($0.prefix(2))), isWaiting: $0.hasSuffix("w"))
                }, workerCount: 2)?.job
        }
        #expect(next(["a1", "a2"], busy: ["a1"]) == "a2")
        #expect(next(["a1", "a2", "b1"], busy: ["a1"]) == "b1")
        #expect(next(["a3"], busy: ["a1", "a2"]) == nil)
        #expect(next(["a3", "b1"], busy: ["a1", "a2"]) == "b1")
        #expect(next(["a3", "b1"], busy: ["a1", "a2", "b1"]) == nil)
        #expect(next(["d1"], busy: ["a1", "a2", "b1", "c1"]) == nil)
        // A task that waits leaves its worker to other jobs.
        #expect(next(["d1"], busy: ["a1w", "a2w", "b1w", "c1w"]) == "d1")
        #expect(next(["a1", "b1"], busy: ["a1w", "a1w", "b1"]) == "b1")
        #expect(next(["a1"], busy: ["a1w", "b1w"]) == nil)
    }

    @Test func onlyAnImportsDraftIsDiscardedAndOnlyWhenItIsOld() async throws {
        try await InProcessAPI.run { api in
            let maker = api.daemon.api.service.maker
            for name in [".import-kept", "mine"] {
                var edit = EditParameters(.commit, name: "data")
                edit.draft = name
                try await maker.editor.drafts.writer.write(
                    DraftRequest(.list([PathChange(try EditPath(parsing: "a"), .directory(nil))])),
                    to: maker.destination(for: edit, by: nil, in: nil))
            }
            func names() async throws -> [String] {
                try await maker.peer.driver.read { $0.allDrafts.map(\.id.name) }
            }
            let worker = try #require(api.daemon.api.imports.worker as? ImportWorker)
            try await worker.discardAbandonedDrafts()
            #expect(try await names() == [".import-kept", "mine"])
            try await worker.discardAbandonedDrafts(aged: -3_600_000)
            #expect(try await names() == ["mine"])
        }
    }
}

import DatasetEditing
import EditService
import IngestAPI
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

/// No write replaces or hides a later one (RFC 0058). Each test begins with the version `first`.
struct WriteOrderTests {
    private static let first = ["a": "1", "d/b": "1", "d/c": "1"]

    private func run(_ body: (InProcessAPI) async throws -> Void) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(Self.first, "name=data")
            try await body(api)
        }
    }

    // MARK: Commits

    @Test(arguments: [
        ("put a older", "put a newer", "a"), ("put new older", "put new newer", "new"),
        ("put a older", "rm a", "a"), ("rm a", "put a newer", "a"), ("rm d", "put d/new 2", "d"),
        ("mv a moved", "put a newer", "a"), ("put new older", "put new/file 2", "new"),
        ("put new/file older", "put new 2", "new"), ("rm d; put d/new 2", "put d/b newer", "d"),
        ("put a older", "add a newer", "a"),
    ])
    func aCommitNeedsOverwriteForANewerWrite(drafted: String, direct: String, path: String)
        async throws
    {
        try await run { api in
            try await api.require(drafted, in: "job")
            try await api.require(direct)
            for extra in ["&dry-run=true", ""] {
                let refused = try await api.commitJob(extra)
                #expect(refused.isProblem(.commitConflict) && refused.status == 409)
                #expect(refused.text.contains("at '\(path)' since"), "\(refused.text)")
                #expect(refused.text.contains("--overwrite"))
            }
            #expect(try await api.versionNumbers(of: "data").count == 2)
            #expect(try await api.openUploadCount() == 0)
            #expect(try await api.commitJob("&overwrite=true").status == 200)
            #expect(try await api.draftNames().isEmpty)
        }
    }

    @Test(arguments: [
        ("put d/b 2", "put d/c 2", ""), ("put a same", "put a same", ""), ("rm a", "rm a", ""),
        ("rm d/b", "put d/new 2", ""), ("put new/a 2", "put new/b 2", ""),
        ("put a older", "put a newer", "put a newest"), ("rm d", "put d/b 2", "put d/b 3; rm d"),
        ("rm a; put a/file 2", "put new 2", ""),
    ])
    func otherChangesDoNotConflict(drafted: String, direct: String, again: String) async throws {
        try await run { api in
            try await api.require(drafted, in: "job")
            try await api.require(direct)
            try await api.require(again, in: "job")
            let reply = try await api.commitJob()
            #expect(reply.status == 200, "\(reply.text)")
        }
    }

    @Test func conflictsAreFoundWithoutTheEarlierVersionAndInLargeWrites() async throws {
        try await run { api in
            let files = { (text: String, count: Int) in
                Dictionary(uniqueKeysWithValues: (0..<count).map { ("d/\(100 + $0)", text) })
            }
            try await api.put(files("first", 10), "name=data&target=/")
            try await api.put(files("older", 300), "name=data&target=/&draft=job")
            try await api.put(files("newer", 25), "name=data&target=/")
            try await api.perform(.post, "/catalog/data/prune?keep-last=1&keep-for=none")
            let refused = try await api.commitJob().text
            #expect(refused.contains("at 'd/100', 'd/101'") && refused.contains("and 5 more since"))
        }
    }

    @Test(arguments: [false, true])
    func aWriteThatACommitLeavesConflictsOnlyWithOthers(isOvertaken: Bool) async throws {
        try await run { api in
            try await api.require("put a committed", in: "job")
            let maker = api.daemon.api.service.maker
            var parameters = EditParameters(.commit, name: "data")
            parameters.draft = "job"
            let late = LateWrite { try await api.require("put a remaining", in: "job") }
            let dataset = try await api.daemon.peer.driver.read { $0.datasets(named: "data").first }
            _ = try await maker.editor.commit(
                maker.destination(for: parameters, by: nil, in: dataset), selection: late.preceding)
            #expect(try await api.send(.get, "/ipfs/data/a").text == "committed")
            try await api.require(isOvertaken ? "put a newer" : "put new 2")
            #expect(try await api.commitJob().status == (isOvertaken ? 409 : 200))
            let content = try await api.send(.get, "/ipfs/data/a").text
            #expect(content == (isOvertaken ? "newer" : "remaining"))
        }
    }

    // MARK: Uncommitted objects

    @Test(arguments: [
        ("PUT a", "put a newer"), ("DELETE a", "put a newer"), ("PUT new", "put new newer"),
        ("PUT a", "rm a"), ("PUT d/new", "rm d"), ("PUT d/b", "mv d moved"),
        ("PUT new", "mv a new"),
        ("PUT new/b", "cp d new"), ("PUT new", "put new/file 2"), ("PUT new/file", "put new 2"),
        ("PUT a", "put a 1"), ("PUT a", "add a 1"), ("PUT a", "add other 2"),
        ("DELETE a", "add a 2"), ("PUT new", "add new 2"), ("PUT a", "pin"),
    ])
    func aWriteThatAnObjectWouldHideIsRefused(object: String, direct: String) async throws {
        try await run { api in
            try await api.signed(
                object.replacing(" ", with: " /data/"), object.hasPrefix("PUT") ? "s3" : "")
            let refused = try await api.attempt(direct)
            #expect(refused.text.contains("uncommitted-objects"), "\(refused.text)")
            #expect(refused.text.contains("ingest-cli commit data"))
            #expect(try await api.versionNumbers(of: "data") == [1])
            #expect(try await api.openUploadCount() == 0)
            try await api.edit("/drafts/commit?name=data")
            #expect(try await !api.attempt(direct).text.contains("uncommitted-objects"))
        }
    }

    @Test(arguments: [
        ("PUT d/new", "put d/b 2"), ("PUT a", "put a s3"), ("DELETE a", "rm a"),
        ("DELETE d/b", "rm d"), ("PUT new/other", "cp d new"), ("PUT new", "add other 2"),
        ("DELETE a", "add other 2"),
    ])
    func otherWritesLeaveTheObjectsPending(object: String, direct: String) async throws {
        try await run { api in
            let (isPut, key) = (object.hasPrefix("PUT"), object.split(separator: " ")[1])
            try await api.signed(object.replacing(" ", with: " /data/"), isPut ? "s3" : "")
            try await api.require(direct)
            try await api.edit("/drafts/commit?name=data")
            let reply = try await api.send(.get, "/ipfs/data/\(key)")
            #expect(isPut ? reply.text == "s3" : reply.status == 404)
        }
    }

    @Test func noCommitOfAJobIsHiddenByAnObject() async throws {
        try await run { api in
            try await api.signed("PUT /data/a", "s3")
            try await api.require("put a job", in: "job")
            #expect(try await api.commitJob("&overwrite=true").isProblem(.uncommittedObjects))
        }
    }

    @Test(arguments: [("a", true), ("other", false)])
    func aVersionThatMovesIntoTheDatasetIsNotHidden(key: String, isRefused: Bool) async throws {
        try await run { api in
            try await api.signed("PUT /data/\(key)", "older")
            try await api.addTree(["a": "newer"], "name=staging")
            let move = "/pins/staging?update=true&name=data"
            let reply = try await api.send(.post, move)
            #expect(reply.isProblem(.uncommittedObjects) == isRefused, "\(reply.text)")
            try await api.edit("/drafts/commit?name=data")
            if isRefused { try await api.perform(.post, move) }
            #expect(try await api.send(.get, "/ipfs/data/a").text == "newer")
        }
    }

    @Test func theFirstVersionIsNotHiddenEither() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.signed("PUT /data/a", "s3")
            #expect(try await api.attempt("add a newer").text.contains("uncommitted-objects"))
        }
    }

    @Test func aNameLacksItsObjectsUnlessTheirCommitIsScheduled() async throws {
        try await run { api in
            func incomplete() async throws -> [Bool] {
                var found: [Bool] = []
                for reference in ["data", "data/d", "data@1", "data@latest/d"] {
                    let reply = try await api.send(.get, "/resolve?path=true&ref=\(reference)")
                    found.append(try reply.json(ResolutionDocument.self).incomplete == true)
                }
                return found
            }
            try await api.require("put a job", in: "job")
            #expect(try await incomplete() == [false, false, false, false])
            try await api.signed("PUT /data/new", "s3")
            #expect(try await incomplete() == [true, true, false, false])
            try await api.perform(.post, "/catalog/data?auto-commit=10m")
            #expect(try await incomplete() == [false, false, false, false])
            let drafts = try await api.send(.get, "/drafts").lines(DraftDocument.self)
            #expect(drafts.map(\.isCommitScheduled) == [nil, true])
        }
    }
}

/// Runs once, after a commit has chosen its writes.
private actor LateWrite {
    private var write: (@Sendable () async throws -> Void)?

    init(_ write: @escaping @Sendable () async throws -> Void) { self.write = write }

    @Sendable nonisolated func preceding(_ changes: any ChangeSource) -> any ChangeSource {
        MappedChanges(changes) { change in
            try await self.run()
            return change
        }
    }

    private func run() async throws { try await write.take()?() }
}

extension InProcessAPI {
    /// Sends `put PATH TEXT`, `add PATH TEXT`, `rm PATH`, `mv FROM TO`, `cp FROM TO` or `pin` for `data`.
    fileprivate func attempt(_ command: String, in draft: String? = nil) async throws -> Reply {
        let words = command.split(separator: " ").map(String.init)
        let query = "name=data" + (draft.map { "&draft=\($0)" } ?? "")
        switch words[0] {
        case "put": return try await post([words[1]: words[2]], query + "&target=/")
        case "add": return try await post([words[1]: words[2]], query + "&wrap-with-directory=true")
        case "rm": return try await send(.post, "/edits/remove?\(query)&path=\(words[1])")
        case "mv":
            return try await send(.post, "/edits/move?\(query)&from=\(words[1])&to=\(words[2])")
        case "cp":
            return try await send(
                .post, "/edits/copy?\(query)&from=data/\(words[1])&to=\(words[2])")
        default:
            let root = try await newestVersion(of: "data").pin.root
            return try await send(.post, "/catalog/data/versions?root=\(root)")
        }
    }

    /// The commands are separated by semicolons.
    fileprivate func require(_ commands: String, in draft: String? = nil) async throws {
        for command in commands.split(separator: ";") {
            let reply = try await attempt(String(command), in: draft)
            try #require(reply.status == 200 && !reply.text.contains("urn:"), "\(reply.text)")
        }
    }

    fileprivate func commitJob(_ extra: String = "") async throws -> Reply {
        try await send(.post, "/drafts/commit?name=data&draft=job" + extra)
    }
}

import HTTPTypes
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import IngestServer
@testable import ingestd

/// The base is a stack, whose index also has a file that only the first version had.
@Suite(.serialized) struct BaseHoldTests {
    private let first = TestTree()
    private let base = TestTree().setting("d3", "f7", to: "changed")
    private let next = TestTree().setting("d3", "f7", to: "changed").setting("d0", "f0", to: "new")

    private func store(by team: Team) async throws {
        _ = try await team.store(first.archive(), "format=car&name=set")
        _ = try await team.store(base.archive(omitting: first), "format=car&name=set&base=set")
    }

    private func query(base tree: TestTree) throws -> String {
        "/uploads?format=car&name=set&base=\(try tree.root())"
    }

    private func requestHold(_ target: String, by team: Team) async throws -> InProcessAPI.Reply {
        let name = try #require(HTTPField.Name(UploadTerms.holdHeader))
        return try await team.send(.post, target, headers: [name: "?1"])
    }

    /// Opens a hold, and deletes both versions.
    private func holdAndDelete(by team: Team) async throws -> String {
        try await store(by: team)
        let hold = try await requestHold(query(base: base), by: team).headers[.uploadID]
        _ = try await team.add(["other": "content"], "name=set")
        for number in 1...2 {
            let target = "/catalog/set/versions/\(number)?keep-for=none&owner=\(team.id)"
            try await team.api.perform(.delete, target)
        }
        return try #require(hold)
    }

    private func commit(after hold: String, on named: TestTree, by team: Team) async throws
        -> InProcessAPI.Reply
    {
        try await team.send(
            .post, query(base: named), headers: [.uploadContinues: hold, .uploadComplete: "?1"],
            bytes: next.archive(omitting: base))
    }

    @Test func aDeletedBaseServesOnlyTheUploadThatContinuesItsHold() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "9MiB")
            let hold = try await holdAndDelete(by: team)
            #expect(try await team.send(.post, query(base: base)).isProblem(.pinNotFound))
            #expect(try await commit(after: hold, on: first, by: team).isProblem(.pinNotFound))
            let list = "/bases/\(try base.root())/blocks?upload=\(hold)"
            #expect(try await Team(api).send(.get, list).isProblem(.pinNotFound))
            #expect(try await team.send(.get, list).body.count == 32 * base.blocks().count)

            let output = try await commit(after: hold, on: base, by: team).json(AddedOutput.self)
            #expect(try output.cid == next.root().description)
            #expect(try await team.send(.get, list).isProblem(.pinNotFound))
            try await api.expectContent(next)
            let state = try await api.daemon.peer.driver.read { $0 }
            let record = try #require(UploadID(hold).flatMap(state.upload))
            #expect(state.openUploadCount == 0 && record.ending == nil)
            #expect(try state.root(next.root())?.options.metadata.withoutOwner == PinMetadata())
        }
    }

    @Test(arguments: ["", "set"])
    func aHoldKeepsTheLimitsOfItsToken(pattern: String) async throws {
        try await InProcessAPI.run { api in
            let restriction = pattern.isEmpty ? "" : "&dataset=\(pattern)"
            let team = try await Team(api, query: "scopes=ingest" + restriction)
            let hold = try await holdAndDelete(by: team)
            let keys = try ["changed", "d3/f7"].flatMap { try TestTree.file($0).bytes.suffix(32) }
            let found = try await team.send(
                .post, "/bases/\(base.root())/lookup?upload=\(hold)", bytes: keys)
            #expect(found.body == [1, pattern.isEmpty ? 1 : 0], "\(found.text)")
        }
    }

    @Test func aHoldNeedsABaseAndCannotBeCompleted() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            #expect(try await requestHold("/uploads?format=car", by: team).isProblem(.badRequest))
            try await store(by: team)
            let path = try await requestHold(query(base: base), by: team).headers[.location]
            let reply = try await team.append(next.archive(), to: #require(path), isLast: true)
            #expect(reply.isProblem(.badRequest), "\(reply.text)")
            #expect(try await api.versionNumbers(of: "set") == [2, 1])
        }
    }
}

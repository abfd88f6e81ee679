import HTTPTypes
import IngestAPI
import PeerRuntime
import Pinset
import ReplicatedLog
import Testing

@testable import IngestServer
@testable import ingestd

@Suite(.serialized) struct RetentionRouteTests {
    private func worker(of api: InProcessAPI) throws -> RetentionWorker {
        try #require(api.daemon.api.service.retention as? RetentionWorker)
    }

    @Test func aDryRunGivesReasonsAndRemovesNothing() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", "3", to: "d")
            try await api.perform(.put, "/catalog/d/tags/t?version=1")
            let lines = try await api.send(
                .post, "/catalog/d/prune?keep-last=1&dry-run=true", as: "read"
            ).lines(CatalogVersion.self)
            #expect(lines.map(\.kept) == [true, false, true])
            #expect(lines.map(\.reasons) == [["last"], [], ["tagged"]])
            #expect(try await api.versionNumbers(of: "d") == [3, 2, 1])
        }
    }

    @Test func aPruneSparesOtherDatasetsAndIsUndoneAsAWhole() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", "3", to: "d")
            try await api.addVersions("1", to: "other")
            try await api.perform(.post, "/catalog/d/prune?keep-last=1&keep-for=1h")
            #expect(try await api.versionNumbers(of: "d") == [3])
            #expect(try await api.versionNumbers(of: "other") == [1])
            try await api.perform(.post, "/catalog/d/restore")
            #expect(try await api.versionNumbers(of: "d") == [3, 2, 1])
        }
    }

    @Test func aPlanIsBlockedWhileEveryKeptVersionIsUnavailable() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", to: "d")
            let peer = api.daemon.peer
            let blocked = try await peer.driver.read { [id = peer.id] state in
                state.datasets(named: "d").flatMap { dataset in
                    [[], [id]].map {
                        PrunePlan(dataset.id, Retention(last: 1), in: state, offline: $0).isBlocked
                    }
                }
            }
            #expect(blocked == [false, true])
        }
    }

    @Test func aLargeRemovalIsSplitIntoCommandsThatFit() {
        let ids = (0..<200_000).map { ClaimID(rawValue: 1 << 40 + $0) }
        let commands = ClaimEditor.removals(of: ids, until: nil, keeping: ids)
        #expect(commands.allSatisfy { $0.encoded.count <= PinsetDriver.commandByteLimit })
        let removed = commands.flatMap { command -> [ClaimID] in
            if case .catalog(.removeClaims(let batch, _, _)) = command { batch } else { [] }
        }
        #expect(removed == ids)
    }

    @Test func thePolicyRemovesVersionsWithADayToUndo() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", "3", to: "d")
            try await api.addVersions("1", "2", to: "other")
            try await api.perform(.post, "/catalog/d?keep-last=2")
            try await worker(of: api).runOnce()
            #expect(try await api.versionNumbers(of: "d") == [3, 2])
            #expect(try await api.versionNumbers(of: "other") == [2, 1])
            let removed = try await api.send(.get, "/catalog/d/versions/1")
                .json(CatalogVersion.self)
            let window = try #require(removed.removedUntil).seconds - WallTime.now.seconds
            #expect((23 * 3600...24 * 3600).contains(window))
        }
    }

    @Test func theWorkerVisitsOnlyChangedDatasets() async throws {
        try await InProcessAPI.run { api in
            let worker = try worker(of: api)
            try await worker.runOnce()
            let roots = try await api.addVersions("1", "2", to: "d")
            try await api.perform(.post, "/catalog/d?keep-last=1")
            try await worker.runOnce()
            #expect(try await api.versionNumbers(of: "d") == [2, 1])
            worker.note([try .init(roots[1])])
            try await worker.runOnce()
            #expect(try await api.versionNumbers(of: "d") == [2])
        }
    }

    @Test func theWorkerWaitsWhileTheClusterIsReadOnly() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", to: "d")
            try await api.perform(.post, "/catalog/d?keep-last=1")
            try await api.perform(.post, "/modes/read-only")
            try await worker(of: api).runOnce()
            #expect(try await api.versionNumbers(of: "d") == [2, 1])
            try await api.perform(.delete, "/modes/read-only")
            try await worker(of: api).runOnce()
            #expect(try await api.versionNumbers(of: "d") == [2])
        }
    }

    @Test(arguments: [
        "POST /catalog/d?keep-within=", "POST /catalog/d?keep-for=", "POST /catalog/d?lock-for=",
        "POST /catalog/d/prune?keep-within=", "POST /catalog/d/prune?keep-last=1&keep-for=",
        "DELETE /catalog/d?keep-for=", "DELETE /pins/d?keep-for=",
        "PUT /catalog/d/versions/1/lock?for=", "POST /pins/d?update=true&expire-in=",
    ])
    func aDurationThatDecidesADeletionRefusesTheUnitM(request: String) async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", to: "d")
            let words = request.split(separator: " ").map(String.init)
            let method = try #require(HTTPRequest.Method(words[0]))
            let refused = try await api.send(method, words[1] + "6m")
            #expect(refused.isProblem(.badParameter) && refused.text.contains("mo for months"))
            try await api.perform(method, words[1] + "6mo")
        }
    }

    @Test func anEmptyRuleIsRefused() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", to: "d")
            let reply = try await api.send(.post, "/catalog/d/prune?keep-last=1&keep-within=")
            #expect(reply.isProblem(.badParameter))
            #expect(try await api.versionNumbers(of: "d") == [2, 1])
        }
    }
}

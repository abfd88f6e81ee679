import AsyncSupport
import Foundation
import IngestAPI
import Multiformats
import Spill
import Synchronization
import Testing

@testable import IPFSServer
@testable import IngestServer
@testable import UploadService

@Suite(.timeLimit(.minutes(10))) struct GatewayFetchTests {
    /// Fetches a DAG and returns the number of its blocks.
    private func fetch(
        _ root: CID, from gateway: any Gateway,
        sleep: @escaping Sleep = { _ in try await Task.sleep(for: .seconds(3600)) }
    )
        async throws -> Int
    {
        let progress = FetchProgress()
        let archive = FetchedArchive(
            root: root, offset: 0, walk: FetchWalk(root: root, scratch: MemoryScratch(), base: nil),
            sources: FetchSources(
                [gateway], local: nil, timeout: .seconds(3600), sleep: sleep, reportRetry: { _ in }),
            progress: progress)
        while try await archive.next() != nil {}
        return progress.value.withLock { $0.blockCount }
    }

    /// Three subtrees of ten leaves: 34 blocks.
    private static func addTree(to gateway: MockGateway) throws -> CID {
        try gateway.addNode(
            (0..<3).map { node in
                try gateway.addNode((0..<10).map { try gateway.addLeaf("\(node) \($0)") })
            })
    }

    @Test(arguments: [403, 404, 410, 413, 503])
    func subtreesAreStreamedAfterTheRootCARFails(status: Int) async throws {
        let root = try Self.addTree(to: MockGateway())
        let gateway = MockGateway { $0.cid == root && $0.asArchive ? .status(status) : nil }
        #expect(try await fetch(Self.addTree(to: gateway), from: gateway) == 34)
        #expect(gateway.requests.map(\.asArchive) == [true, false, true, true, true])
    }

    @Test(arguments: [400, 406, 415, 501])
    func aRejectedFormatIsRequestedOnce(status: Int) async throws {
        let gateway = MockGateway { $0.asArchive ? .status(status) : nil }
        #expect(try await fetch(Self.addTree(to: gateway), from: gateway) == 34)
        #expect(gateway.requests.count(where: \.asArchive) == 1)
    }

    @Test(arguments: [false, true])
    func siblingsAreRequestedConcurrentlyAfterATruncatedCAR(areNodes: Bool) async throws {
        func addChildren(to gateway: MockGateway) throws -> [CID] {
            let leaves = try (0..<30).map { try gateway.addLeaf("\($0)") }
            return areNodes ? try leaves.map { try gateway.addNode([$0]) } : leaves
        }
        let children = try addChildren(to: MockGateway())
        // A client that waits for each response before its next request cannot finish.
        let gateway = MockGateway { request in
            guard let index = children.firstIndex(of: request.cid) else { return .truncate(1) }
            return index == 0 ? nil : .waitFor(children[min(index + 4, 29)])
        }
        let root = try gateway.addNode(addChildren(to: gateway))
        #expect(try await fetch(root, from: gateway) == (areNodes ? 61 : 31))
        #expect(gateway.requests.count == 31)
    }

    @Test func aCARTimeoutFallsBackToRawBlocks() async throws {
        let gateway = MockGateway { $0.asArchive ? .stall : nil }
        let root = try Self.addTree(to: gateway)
        // Only the stalled request times out.
        let count = try await fetch(root, from: gateway) { _ in
            while !gateway.isStalled { try await Task.sleep(for: .milliseconds(1)) }
        }
        #expect(count == 34)
        #expect(gateway.requests.count(where: \.asArchive) == 1)
    }

    @Test(arguments: [(429, 60, 60), (503, 60, 60), (429, nil, 1), (429, 86_400, 300)])
    func noRequestIsSentBeforeRetryAfter(status: Int, header: Int?, seconds: Int) async throws {
        final class Clock: Sendable {
            let now = Mutex(ContinuousClock.now)
        }
        let clock = Clock()
        let gateway = MockGateway { _ in .status(status, retryAfter: header.map { .seconds($0) }) }
        let root = try Self.addTree(to: gateway)
        let blocks = GatewayBlocks(
            ThrottledGateway(gateway) { clock.now.withLock { $0 } }, timeout: .seconds(3600))
        for (elapsed, requestCount) in [(0, 1), (seconds - 1, 1), (1, 2)] {
            clock.now.withLock { $0 += .seconds(elapsed) }
            let error = await #expect(throws: (any Error).self) { try await blocks.block(root) }
            #expect(error.map { "\($0)" }?.contains("HTTP \(status)") == true)
            #expect(gateway.requests.count == requestCount)
        }
    }

    @Test(arguments: [
        ("60", 60), ("Thu, 01 Jan 1970 00:02:00 GMT", 90), ("Thu, 01 Jan 1970 00:00:00 GMT", 0),
        ("Thursday, 01-Jan-70 00:02:00 GMT", 90), ("Thu Jan  1 00:02:00 1970", 90),
        ("-1", nil), ("soon", nil), ("", nil),
    ])
    func retryAfterIsSecondsOrADate(text: String, seconds: Int?) {
        let delay = RetryAfter.delay(text, now: WallTime(seconds: 30))
        #expect(delay == seconds.map { .seconds($0) })
    }

    @Test func stalledJobsDoNotBlockTheQueue() async throws {
        let available = try MockGateway.cid(ofLeaf: "available")
        let gateway = MockGateway { $0.cid == available ? nil : .stall }
        _ = try gateway.addLeaf("available")
        try await InProcessAPI.run(fetchingFrom: gateway) { api in
            let absent = try (0..<4).map { try MockGateway.cid(ofLeaf: "absent \($0)") }
            for cid in absent + [available] {
                _ = try await api.fetcher.submit(cid, pin: PinParameters(), token: nil)
            }
            let job = try #require(try await api.fetcher.latestJob(for: available))
            _ = try await api.fetcher.wait(for: job.id)
            let others = try await api.fetcher.jobs().filter { $0.id != job.id }
            #expect(others.map(\.state) == Array(repeating: .fetching, count: 4))
        }
    }

    @Test(arguments: [false, true])
    func replacingAnIncompleteReplacementRemovesTheOriginal(hasFailed: Bool) async throws {
        let second = try MockGateway.cid(ofLeaf: "second")
        let gateway = MockGateway { $0.cid == second && !hasFailed ? .stall : nil }
        let (first, third) = (try gateway.addLeaf("first"), try gateway.addLeaf("third"))
        try await InProcessAPI.run(fetchingFrom: gateway) { api in
            func pin(_ cid: CID, replacing old: CID?) async throws -> FetchJob {
                let path = "/pinning/pins" + (old.map { "/\($0)" } ?? "")
                #expect(try await api.send(.post, path, body: #"{"cid":"\#(cid)"}"#).status == 202)
                return try #require(try await api.fetcher.latestJob(for: cid))
            }
            _ = try await api.fetcher.wait(for: pin(first, replacing: nil).id)
            let incomplete = try await pin(second, replacing: first)
            if hasFailed {
                await #expect(throws: FetchError.self) {
                    try await api.fetcher.wait(for: incomplete.id)
                }
            }
            let last = try await pin(third, replacing: second)
            #expect(try FetchJob(id: last.id, decoding: last.encoded()).replaces == last.replaces)
            _ = try await api.fetcher.wait(for: last.id)
            let listed = try await api.send(
                .get, "/pinning/pins?status=queued,pinning,pinned,failed")
            #expect(try listed.json(PinningResults.self).results.map(\.pin.cid) == ["\(third)"])
        }
    }
}

extension InProcessAPI {
    /// Also runs the fetch queue, in which a job stalls after 50 ms.
    static func run(fetchingFrom gateway: any Gateway, _ body: (InProcessAPI) async throws -> Void)
        async throws
    {
        try await run { api in
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { [fetcher = api.fetcher] in
                    try await fetcher.run(gateways: [gateway], stallTimeout: .milliseconds(50))
                }
                try await body(api)
                group.cancelAll()
            }
        }
    }
}

import AsyncSupport
import IngestAPI
import Multiformats
import NIOCore
import PeerRuntime
import ShardReading
import UploadService

/// Obtains each block of a fetch from this cluster or from the first gateway that has it.
final class FetchSources {
    /// The longest wait for a block in one response.
    private static let attemptTimeout = Duration.seconds(60)
    /// The number of requests that one job sends ahead.
    private static let prefetchCount = 8

    /// Each block is a read of its own, because an open read delays the deletion of shards.
    private let local: BlockReader?
    private let timeout: Duration
    private let reportRetry: @Sendable (String) -> Void
    /// The last one that succeeded comes first.
    private var gateways: [GatewayBlocks]

    /// - Parameters:
    ///   - local: `nil` if the requester may not read stored blocks.
    ///   - timeout: How long temporary failures are retried for one block.
    init(
        _ gateways: [any Gateway], local: BlockReader?, timeout: Duration,
        sleep: @escaping Sleep = systemSleep, reportRetry: @escaping @Sendable (String) -> Void
    ) {
        self.gateways = gateways.map {
            GatewayBlocks($0, timeout: min(timeout, Self.attemptTimeout), sleep: sleep)
        }
        self.local = local
        self.timeout = timeout
        self.reportRetry = reportRetry
    }

    /// - Throws: `FetchError` with the response of each source.
    func block(_ cid: CID) async throws -> [UInt8] {
        let deadline = ContinuousClock.now + timeout
        return try await Backoff(first: .milliseconds(200), limit: .seconds(10)).poll {
            var failures = Failures()
            // A search of the cluster for each block would slow a stream down.
            let isStreaming = gateways.first?.isStreaming == true
            if !isStreaming, let block = try await readLocally(cid, &failures) { return block }
            if let block = try await request(cid, &failures) { return block }
            if isStreaming, let block = try await readLocally(cid, &failures) { return block }
            if gateways.isEmpty {
                failures.causes.append(
                    "no source is configured; set pin.sources or upload the data")
            }
            let message = "cannot fetch block \(cid): " + failures.causes.joined(separator: "; ")
            guard failures.isTemporary else { throw FetchError(.blockNotFound, message) }
            guard ContinuousClock.now < deadline else { throw FetchError(.unavailable, message) }
            reportRetry(message)
            return nil
        }
    }

    /// Requests the walk's next blocks concurrently, unless a stream supplies them.
    ///
    /// Call it before descending into the last block, whose own stream has its children.
    func prefetch(along walk: FetchWalk) throws {
        guard let source = gateways.first, source.needsPrefetch else { return }
        source.prefetch(try walk.upcoming(limit: Self.prefetchCount))
    }

    private struct Failures {
        var causes: [String] = []
        var isTemporary = false
    }

    private func readLocally(_ cid: CID, _ failures: inout Failures) async throws -> [UInt8]? {
        guard let local else { return nil }
        do {
            return Array(buffer: try await local.block(cid))
        } catch BlockReadError.notFound {
            return nil
        } catch {
            try Task.checkCancellation()
            failures.causes.append("this cluster: \(error)")
            if error is BlockUnavailable || error is LogError { failures.isTemporary = true }
            return nil
        }
    }

    private func request(_ cid: CID, _ failures: inout Failures) async throws -> [UInt8]? {
        for (index, source) in gateways.enumerated() {
            do {
                let block = try await source.block(cid)
                gateways.swapAt(0, index)
                return block
            } catch let error as HashError {
                throw FetchError(.badCID, "cannot verify block \(cid): \(error)")
            } catch {
                try Task.checkCancellation()
                failures.causes.append("\(source.gateway.name): \(error)")
                if !(error is GatewayBlocks.Rejection) { failures.isTemporary = true }
            }
        }
        return nil
    }
}

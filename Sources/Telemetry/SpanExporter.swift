import AsyncHTTPClient
import IngestAPI
import Logging
import NIOCore
import Synchronization
import Tracing

/// Sends spans to a collector, a batch every few seconds. What it does not take is lost: requests wait for no trace.
package final class SpanExporter: Sendable {
    private static let interval = Duration.seconds(2)
    /// Spans that wait, about 1 KiB each.
    private static let limit = 4096

    private let endpoint: String
    private let source: SpanAttributes
    private let log: Logger
    private let waiting = Mutex<(records: [SpanRecord], lostCount: Int)>(([], 0))

    /// - Parameters:
    ///   - endpoint: URL for OTLP over HTTP.
    ///   - source: Tells this process from others.
    package init(endpoint: String, source: SpanAttributes, log: Logger) {
        self.endpoint = endpoint
        self.source = source
        self.log = log
    }

    func add(_ record: SpanRecord) {
        waiting.withLock { waiting in
            if waiting.records.count < Self.limit {
                waiting.records.append(record)
            } else {
                waiting.lostCount += 1
            }
        }
    }

    /// Sends until the task is cancelled, and once more then.
    package func run() async {
        var settings = HTTPClient.Configuration(
            timeout: .init(connect: .seconds(5), read: .seconds(10), write: .seconds(10)))
        settings.tracing.tracer = nil
        let http = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
        var isOver = false
        var hasFailed = false
        while !isOver {
            isOver = (try? await Task.sleep(for: Self.interval)) == nil
            // Not cancelled with this task: the last ones tell of how it ended.
            let failure = await Task { await send(by: http) }.value
            if let failure, !hasFailed {
                log.warning(
                    "trace export failed; dropping spans until the collector recovers",
                    metadata: ["endpoint": "\(endpoint)", "error": "\(failure)"])
            }
            hasFailed = failure != nil
        }
        // Only connections still in use make this fail, and those end with the process.
        try? await http.shutdown()
    }

    /// - Returns: Why spans were lost.
    private func send(by http: HTTPClient) async -> String? {
        let (records, lostCount) = waiting.withLock { waiting in
            defer { waiting = ([], 0) }
            return waiting
        }
        guard !records.isEmpty else { return nil }
        do {
            var request = HTTPClientRequest(url: endpoint)
            request.method = .POST
            request.headers.add(name: "Content-Type", value: "application/json")
            request.body = .bytes(try JSONBody.encode(SpanDocument(records, source: source)))
            let status = try await http.execute(request, timeout: .seconds(10)).status
            guard (200..<300).contains(status.code) else {
                return "the collector returned \(status)"
            }
            return lostCount > 0 ? "the export queue overflowed by \(lostCount) spans" : nil
        } catch {
            return "\(error)"
        }
    }
}

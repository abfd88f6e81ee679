import Foundation
import Telemetry
import Testing

/// `docs/reference/metrics.md` and what reads the metrics are what the code says.
struct MetricsReferenceTests {
    private static let project = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../..").standardized

    private static let head = """
        # Metrics

        `GET /metrics` returns these metrics in the Prometheus text format. Names and labels are stable. Counters reset when
        the daemon restarts. Every server reports the health of the whole cluster, so aggregate the health metrics with `max`.
        See also the [alert rules](../../packaging/monitoring/alerts.yml) and the
        [Grafana dashboard](../../packaging/monitoring/dashboard.json).

        | Name | Type | Description |
        |---|---|---|

        """

    private static var declarations: [MetricFamily] {
        MetricFamily.allCases.sorted { $0.name < $1.name }
    }

    /// `REWRITE_REFERENCE=1` writes it anew.
    @Test func theReferenceOfTheMetricsIsWhatTheCodeSays() throws {
        let file = Self.project.appending(path: "docs/reference/metrics.md")
        let rows = Self.declarations.map { "| `\($0.name)` | \($0.kind.rawValue) | \($0.help) |\n" }
        let text = Self.head + rows.joined()
        if ProcessInfo.processInfo.environment["REWRITE_REFERENCE"] == "1" {
            try text.write(to: file, atomically: true, encoding: .utf8)
        }
        #expect(try String(contentsOf: file, encoding: .utf8) == text)
    }

    @Test(arguments: ["alerts.yml", "dashboard.json"])
    func whatWatchesTheServiceAsksForMetricsThatAreThere(file: String) throws {
        let path = Self.project.appending(path: "packaging/monitoring/\(file)")
        let text = try String(contentsOf: path, encoding: .utf8)
        let used = Set(text.matches(of: /\b(ingestd|process)_[a-z_]+/).map { String($0.output.0) })
        #expect(used.count > 5)
        let series = Self.declarations.map { $0.kind == .histogram ? $0.name + "_bucket" : $0.name }
        #expect(used.isSubset(of: series))
    }
}

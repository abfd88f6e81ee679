import CoreMetrics
import Testing

@testable import Telemetry

struct MetricsRegistryTests {
    private let registry = MetricsRegistry([.fsyncDuration, .requests, .roots])

    private var samples: [String] {
        registry.text().split(separator: "\n").filter { !$0.hasPrefix("#") }.map(String.init)
    }

    @Test func unusedCountersAndGaugesAreZero() {
        #expect(samples == ["ingestd_http_requests_total 0", "ingestd_roots 0"])
    }

    @Test func bucketsAreCumulativeAndIncludeTheirBound() {
        let name = MetricFamily.fsyncDuration.name
        for seconds in [0.25, 0.375, 1000] {
            CoreMetrics.Timer(label: name, factory: registry).recordSeconds(seconds)
        }
        for (bound, count) in [("0.1", 0), ("0.25", 1), ("0.5", 2), ("600", 2), ("+Inf", 3)] {
            #expect(samples.contains("\(name)_bucket{le=\"\(bound)\"} \(count)"))
        }
        #expect(samples.contains("\(name)_sum 1000.625"))
        #expect(samples.contains("\(name)_count 3"))
    }

    @Test func equalLabelsShareASeriesAndAreEscaped() {
        for _ in 0..<2 {
            Counter(
                label: MetricFamily.requests.name, dimensions: [("route", "a\"\\\n")],
                factory: registry
            ).increment()
        }
        #expect(samples.contains(#"ingestd_http_requests_total{route="a\"\\\n"} 2"#))
    }
}

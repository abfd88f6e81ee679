import CoreMetrics

/// Records the daemon's metrics through swift-metrics, and exports those of all modules.
package struct DaemonMetrics: Sendable {
    private static let registry: MetricsRegistry = {
        let registry = MetricsRegistry(MetricFamily.allCases)
        MetricsSystem.bootstrap(registry)
        return registry
    }()

    private let receivedBytes: Counter
    private let sentBytes: Counter

    /// Installs the backend. Metrics that were created earlier are not exported.
    package static func bootstrap() { _ = registry }

    /// All instances in a process share their values.
    package init() {
        Self.bootstrap()
        receivedBytes = Counter(label: MetricFamily.receivedBytes.name)
        sentBytes = Counter(label: MetricFamily.sentBytes.name)
    }

    package func received(_ byteCount: Int) { receivedBytes.increment(by: byteCount) }

    package func sent(_ byteCount: Int) { sentBytes.increment(by: byteCount) }

    package func foundCorruptBlock() { Counter(label: MetricFamily.corruptBlocks.name).increment() }

    package func uploadAbandoned() {
        Counter(label: MetricFamily.abandonedUploads.name).increment()
    }

    package func backedUp(at seconds: Int64) {
        set(.backupEnabled, 1)
        set(.backupTime, Int(seconds))
    }

    package func responded(method: String, route: String, status: Int, after elapsed: Duration) {
        let seconds: Double = elapsed / .seconds(1)
        let series = RequestSeries.shared(method: method, route: route, status: status)
        series.count.increment()
        series.seconds.increment(by: seconds)
        series.duration.recordSeconds(seconds)
    }

    /// Sets a gauge, or a counter whose total is kept elsewhere.
    package func set(_ family: MetricFamily, _ value: Int, labels: [(String, String)] = []) {
        Gauge(label: family.name, dimensions: labels).record(value)
    }

    /// Sets all series of a gauge whose labels can disappear, such as those of a removed disk.
    package func replace(
        _ family: MetricFamily, with values: [(labels: [(String, String)], value: Int)]
    ) {
        Self.registry.replace(family.name, with: values)
    }

    /// Sets a gauge to a time with fractions of a second.
    package func set(_ family: MetricFamily, seconds: Double) {
        Gauge(label: family.name).record(seconds)
    }

    /// The current values in the Prometheus text format.
    package func text() -> String { Self.registry.text() }
}

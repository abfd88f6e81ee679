import CoreMetrics
import Synchronization

/// A swift-metrics backend that exports the Prometheus text format, version 0.0.4.
///
/// It exports only the families that it was created with, so every metric is documented.
final class MetricsRegistry: MetricsFactory {
    private struct Series {
        /// By family name, then by formatted labels.
        var scalars: [String: [[String]: ScalarSeries]] = [:]
        var histograms: [String: [[String]: HistogramSeries]] = [:]
    }

    private let families: [MetricFamily]
    /// Locked because any thread may create a series.
    private let series = Mutex(Series())

    init(_ families: [MetricFamily]) {
        self.families = families.sorted { $0.name < $1.name }
    }

    // MARK: MetricsFactory

    func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
        scalar(label, dimensions)
    }

    func makeFloatingPointCounter(
        label: String, dimensions: [(String, String)]
    ) -> any FloatingPointCounterHandler {
        scalar(label, dimensions)
    }

    func makeRecorder(
        label: String, dimensions: [(String, String)], aggregate: Bool
    ) -> any RecorderHandler {
        if aggregate { return histogram(label, dimensions) }
        return scalar(label, dimensions)
    }

    func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
        histogram(label, dimensions)
    }

    // Handlers with equal labels are shared, so a series lasts as long as the registry.
    func destroyCounter(_ handler: any CounterHandler) {}
    func destroyFloatingPointCounter(_ handler: any FloatingPointCounterHandler) {}
    func destroyRecorder(_ handler: any RecorderHandler) {}
    func destroyTimer(_ handler: any TimerHandler) {}

    /// Replaces all series of a gauge.
    func replace(_ name: String, with values: [(labels: [(String, String)], value: Int)]) {
        var scalars: [[String]: ScalarSeries] = [:]
        for (dimensions, value) in values {
            let scalar = ScalarSeries()
            scalar.record(Double(value))
            scalars[dimensions.map(Self.label)] = scalar
        }
        series.withLock { [scalars] in $0.scalars[name] = scalars }
    }

    private func scalar(_ name: String, _ dimensions: [(String, String)]) -> ScalarSeries {
        let labels = dimensions.map(Self.label)
        return series.withLock { series in
            if let known = series.scalars[name]?[labels] { return known }
            let created = ScalarSeries()
            series.scalars[name, default: [:]][labels] = created
            return created
        }
    }

    private func histogram(_ name: String, _ dimensions: [(String, String)]) -> HistogramSeries {
        let labels = dimensions.map(Self.label)
        return series.withLock { series in
            if let known = series.histograms[name]?[labels] { return known }
            let created = HistogramSeries()
            series.histograms[name, default: [:]][labels] = created
            return created
        }
    }

    // MARK: Export

    /// All families in the order of their names. An unused counter or gauge is reported as 0.
    func text() -> String {
        let snapshot = series.withLock { $0 }
        var text = ""
        for family in families {
            let name = family.name
            text += "# HELP \(name) \(family.help)\n# TYPE \(name) \(family.kind.rawValue)\n"
            if family.kind == .histogram {
                for (labels, histogram) in Self.sorted(snapshot.histograms[name] ?? [:]) {
                    text += Self.lines(name, labels, histogram.samples)
                }
            } else if let scalars = snapshot.scalars[name] {
                for (labels, scalar) in Self.sorted(scalars) {
                    text += Self.line(name, labels, scalar.value)
                }
            } else {
                text += Self.line(name, [], 0)
            }
        }
        return text
    }

    private static func sorted<Value>(_ series: [[String]: Value]) -> [(
        key: [String], value: Value
    )] {
        series.sorted { $0.key.lexicographicallyPrecedes($1.key) }
    }

    private static func lines(
        _ name: String, _ labels: [String], _ samples: HistogramSeries.Samples
    ) -> String {
        var text = ""
        var total = 0.0
        for (bound, count) in zip(HistogramSeries.bounds, samples.counts) {
            total += Double(count)
            text += line("\(name)_bucket", labels + [label("le", number(bound))], total)
        }
        return text + line("\(name)_sum", labels, samples.sum)
            + line("\(name)_count", labels, total)
    }

    private static func line(_ name: String, _ labels: [String], _ value: Double) -> String {
        let braces = labels.isEmpty ? "" : "{\(labels.joined(separator: ","))}"
        return "\(name)\(braces) \(number(value))\n"
    }

    private static func label(_ name: String, _ value: String) -> String {
        var escaped = ""
        for character in value.unicodeScalars {
            switch character {
            case "\\": escaped += "\\\\"
            case "\"": escaped += "\\\""
            case "\n": escaped += "\\n"
            default: escaped.unicodeScalars.append(character)
            }
        }
        return "\(name)=\"\(escaped)\""
    }

    private static func number(_ value: Double) -> String {
        if value == .infinity { return "+Inf" }
        return value == value.rounded() && abs(value) < 1e15 ? String(Int64(value)) : String(value)
    }
}

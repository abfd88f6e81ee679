import CoreMetrics
import Synchronization

/// The metrics of one kind of response. They are kept, so that a request formats no labels.
struct RequestSeries: Sendable {
    private struct Labels: Hashable {
        let method: String
        let route: String
        let status: Int
    }

    /// Locked because any thread may respond. The registry keeps a series for each entry anyway.
    private static let known = Mutex<[Labels: RequestSeries]>([:])

    let count: Counter
    let seconds: FloatingPointCounter
    let duration: CoreMetrics.Timer

    static func shared(method: String, route: String, status: Int) -> RequestSeries {
        let labels = Labels(method: method, route: route, status: status)
        return known.withLock { known in
            if let series = known[labels] { return series }
            let series = RequestSeries(labels)
            known[labels] = series
            return series
        }
    }

    private init(_ labels: Labels) {
        let (method, route) = (("method", labels.method), ("route", labels.route))
        count = Counter(
            label: MetricFamily.requests.name,
            dimensions: [method, route, ("status", String(labels.status))])
        seconds = FloatingPointCounter(label: MetricFamily.requestSeconds.name, dimensions: [route])
        duration = CoreMetrics.Timer(
            label: MetricFamily.requestDuration.name, dimensions: [method, route])
    }
}

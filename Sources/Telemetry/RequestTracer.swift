import IngestAPI
import Synchronization
import Tracing

/// Makes spans of requests, and of what peers ask of one another for them.
///
/// What the daemon does by itself, such as following the log, is nobody's request and makes no trace.
package struct RequestTracer: Tracer {
    package let exporter: SpanExporter

    package init(exporter: SpanExporter) { self.exporter = exporter }

    package func startSpan<Instant: TracerInstant>(
        _ operationName: String, context: @autoclosure () -> ServiceContext, ofKind kind: SpanKind,
        at instant: @autoclosure () -> Instant, function: String, file fileID: String, line: UInt
    ) -> RequestSpan {
        var context = context()
        let parent = context[TracePositionKey.self]
        guard parent != nil || kind == .server else { return RequestSpan(context: context) }
        let position = parent.map { TracePosition(after: $0) } ?? TracePosition()
        context[TracePositionKey.self] = position
        guard position.isSampled else { return RequestSpan(context: context) }
        let record = SpanRecord(
            position: position, parent: parent?.span, name: operationName, kind: kind,
            start: instant().nanosecondsSinceEpoch)
        return RequestSpan(context: context, record, exporter)
    }

    package func extract<Carrier, Extract: Extractor>(
        _ carrier: Carrier, into context: inout ServiceContext, using extractor: Extract
    ) where Extract.Carrier == Carrier {
        context[TracePositionKey.self] =
            extractor.extract(key: TracePosition.fieldName, from: carrier)
            .flatMap(TracePosition.init(parsing:))
    }

    package func inject<Carrier, Inject: Injector>(
        _ context: ServiceContext, into carrier: inout Carrier, using injector: Inject
    ) where Inject.Carrier == Carrier {
        guard let position = context[TracePositionKey.self] else { return }
        injector.inject(position.text, forKey: TracePosition.fieldName, into: &carrier)
    }

    package func forceFlush() {}
}

/// What is told of a span when it has ended.
struct SpanRecord: Sendable {
    let position: TracePosition
    let parent: String?
    var name: String
    let kind: SpanKind
    /// Nanoseconds since 1970.
    let start: UInt64
    var end: UInt64 = 0
    var attributes = SpanAttributes()
    var status: SpanStatus?
    var events: [SpanEvent] = []
}

/// One request, or one part of it.
package final class RequestSpan: Span {
    private static let eventLimit = 16

    package let context: ServiceContext
    private let exporter: SpanExporter?
    /// `nil` where nobody wants to see it, and after its end.
    private let record: Mutex<SpanRecord?>

    init(context: ServiceContext, _ record: SpanRecord? = nil, _ exporter: SpanExporter? = nil) {
        self.context = context
        self.exporter = exporter
        self.record = Mutex(record)
    }

    /// An answer whose client has gone is never finished.
    deinit { end() }

    package var isRecording: Bool { record.withLock { $0 != nil } }

    package var operationName: String {
        get { record.withLock { $0?.name ?? "" } }
        set { record.withLock { $0?.name = newValue } }
    }

    package var attributes: SpanAttributes {
        get { record.withLock { $0?.attributes ?? [:] } }
        set { record.withLock { $0?.attributes = newValue } }
    }

    package func setStatus(_ status: SpanStatus) { record.withLock { $0?.status = status } }

    package func addEvent(_ event: SpanEvent) {
        record.withLock { record in
            guard let count = record?.events.count, count < Self.eventLimit else { return }
            record?.events.append(event)
        }
    }

    package func recordError<Instant: TracerInstant>(
        _ error: any Error, attributes: SpanAttributes, at instant: @autoclosure () -> Instant
    ) {
        var attributes = attributes
        attributes["exception.type"] = "\(type(of: error))"
        attributes["exception.message"] = Redaction.redact("\(error)")
        addEvent(SpanEvent(name: "exception", at: instant(), attributes: attributes))
    }

    /// Nothing here has more than one cause.
    package func addLink(_ link: SpanLink) {}

    package func end<Instant: TracerInstant>(at instant: @autoclosure () -> Instant) {
        let ended = record.withLock { record in
            defer { record = nil }
            return record
        }
        guard var ended else { return }
        ended.end = instant().nanosecondsSinceEpoch
        // The peer client records the URL of a forwarded request, including its query.
        for key in ["url.full", "url.query"] {
            guard case .string(let url)? = ended.attributes.get(key) else { continue }
            ended.attributes[key] = Redaction.redact(url)
        }
        exporter?.add(ended)
    }
}

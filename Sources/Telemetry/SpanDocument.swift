import IngestAPI
import Tracing

/// Spans as a collector takes them: OTLP in JSON, where whole numbers of 64 bits are texts
/// (https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding).
struct SpanDocument: Encodable {
    struct Value: Encodable {
        var stringValue: String?
        var boolValue: Bool?
        var intValue: String?
        var doubleValue: Double?

        init(_ attribute: SpanAttribute) {
            switch attribute {
            case .string(let text): stringValue = text
            case .bool(let value): boolValue = value
            case .int32(let number): intValue = "\(number)"
            case .int64(let number): intValue = "\(number)"
            case .double(let number): doubleValue = number
            case .stringConvertible(let value): stringValue = "\(value)"
            default: stringValue = "\(attribute)"
            }
        }
    }

    struct Attribute: Encodable {
        var key: String
        var value: Value
    }

    struct Event: Encodable {
        var name: String
        var timeUnixNano: String
        var attributes: [Attribute]
    }

    struct Status: Encodable {
        var code: Int
        var message: String?
    }

    struct Span: Encodable {
        var traceId: String
        var spanId: String
        var parentSpanId: String?
        var name: String
        var kind: Int
        var startTimeUnixNano: String
        var endTimeUnixNano: String
        var attributes: [Attribute]
        var events: [Event]
        var status: Status?
    }

    struct Scope: Encodable {
        var name: String
        var version: String
    }

    struct ScopeSpans: Encodable {
        var scope: Scope
        var spans: [Span]
    }

    struct Resource: Encodable {
        var attributes: [Attribute]
    }

    struct ResourceSpans: Encodable {
        var resource: Resource
        var scopeSpans: [ScopeSpans]
    }

    var resourceSpans: [ResourceSpans]

    /// - Parameter source: Tells this process from others.
    init(_ records: [SpanRecord], source: SpanAttributes) {
        resourceSpans = [
            ResourceSpans(
                resource: Resource(attributes: Self.attributes(source)),
                scopeSpans: [
                    ScopeSpans(
                        scope: Scope(name: "ingestd", version: Version.text),
                        spans: records.map(Self.span))
                ])
        ]
    }

    private static func span(_ record: SpanRecord) -> Span {
        Span(
            traceId: record.position.trace, spanId: record.position.span,
            parentSpanId: record.parent, name: record.name, kind: number(record.kind),
            startTimeUnixNano: "\(record.start)", endTimeUnixNano: "\(record.end)",
            attributes: attributes(record.attributes),
            events: record.events.map {
                Event(
                    name: $0.name, timeUnixNano: "\($0.nanosecondsSinceEpoch)",
                    attributes: attributes($0.attributes))
            },
            status: record.status.map {
                Status(code: $0.code == .error ? 2 : 1, message: $0.message)
            })
    }

    private static func attributes(_ attributes: SpanAttributes) -> [Attribute] {
        var all: [Attribute] = []
        // It is no sequence.
        // swift-format-ignore: ReplaceForEachWithForLoop
        attributes.forEach { all.append(Attribute(key: $0, value: Value($1))) }
        return all.sorted { $0.key < $1.key }
    }

    private static func number(_ kind: SpanKind) -> Int {
        switch kind {
        case .internal: 1
        case .server: 2
        case .client: 3
        case .producer: 4
        case .consumer: 5
        }
    }
}

import Multiformats
import Tracing

/// A span's place in its trace, as W3C Trace Context hands it on (https://www.w3.org/TR/trace-context/).
struct TracePosition: Equatable, Sendable {
    static let fieldName = "traceparent"

    /// 32 hexadecimal digits.
    let trace: String
    /// 16 hexadecimal digits.
    let span: String
    /// Whoever began the trace wants to see it.
    let isSampled: Bool

    /// The first span of a new trace.
    init() {
        self.init(trace: Self.makeID() + Self.makeID(), isSampled: true)
    }

    /// Another span of the same trace.
    init(after parent: TracePosition) {
        self.init(trace: parent.trace, isSampled: parent.isSampled)
    }

    private init(trace: String, isSampled: Bool) {
        self.trace = trace
        span = Self.makeID()
        self.isSampled = isSampled
    }

    /// - Returns: `nil` for what is no such field; a new trace begins then.
    init?(parsing text: String) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false).map(String.init)
        guard parts.count >= 4, let version = Hexadecimal.bytes(parts[0]), version.count == 1,
            version != [0xff], version != [0] || parts.count == 4,
            Self.isID(parts[1], byteCount: 16), Self.isID(parts[2], byteCount: 8),
            let flags = Hexadecimal.bytes(parts[3]), flags.count == 1
        else { return nil }
        (trace, span, isSampled) = (parts[1], parts[2], flags[0] & 1 == 1)
    }

    var text: String { "00-\(trace)-\(span)-\(isSampled ? "01" : "00")" }

    private static func makeID() -> String {
        // Zero is no ID.
        withUnsafeBytes(of: UInt64.random(in: 1...UInt64.max).bigEndian, Hexadecimal.text)
    }

    private static func isID(_ text: String, byteCount: Int) -> Bool {
        guard let bytes = Hexadecimal.bytes(text) else { return false }
        return bytes.count == byteCount && bytes.contains { $0 != 0 }
    }
}

enum TracePositionKey: ServiceContextKey {
    typealias Value = TracePosition
}

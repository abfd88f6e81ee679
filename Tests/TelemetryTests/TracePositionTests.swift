import Testing

@testable import Telemetry

/// Fields as W3C Trace Context has them, also wrong ones (https://www.w3.org/TR/trace-context/#traceparent-header).
struct TracePositionTests {
    private let trace = "4bf92f3577b34da6a3ce929d0e0e4736"
    private let span = "00f067aa0ba902b7"

    @Test func aFieldIsReadAndWritten() throws {
        let text = "00-\(trace)-\(span)-01"
        let position = try #require(TracePosition(parsing: text))
        #expect((position.trace, position.span, position.isSampled) == (trace, span, true))
        #expect(position.text == text)
        #expect(TracePosition(parsing: "00-\(trace)-\(span)-00")?.isSampled == false)
        // Later versions may say more.
        #expect(TracePosition(parsing: "cc-\(trace)-\(span)-01-what-follows")?.span == span)
    }

    @Test func whatIsNoFieldBeginsANewTrace() {
        for text in [
            "", "00", "00-\(trace)-\(span)", "00-\(trace)-\(span)-01-more",
            "ff-\(trace)-\(span)-01", "00-\(trace.uppercased())-\(span)-01",
            "00-\(String(repeating: "0", count: 32))-\(span)-01",
            "00-\(trace)-\(String(repeating: "0", count: 16))-01", "00-\(span)-\(trace)-01",
            "00-\(trace)-\(span)-1", "00-\(trace)-\(span)-zz",
        ] {
            #expect(TracePosition(parsing: text) == nil, "\(text)")
        }
    }

    @Test func aSpanStaysInTheTraceOfItsParent() throws {
        let parent = try #require(TracePosition(parsing: "00-\(trace)-\(span)-00"))
        let next = TracePosition(after: parent)
        #expect(next.trace == trace && next.span != span && !next.isSampled)
        #expect(TracePosition(parsing: next.text) == next)
        #expect(TracePosition(parsing: TracePosition().text) != nil)
    }
}

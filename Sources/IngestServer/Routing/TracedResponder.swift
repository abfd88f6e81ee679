import HTTPTypes
import Hummingbird
import Telemetry
import Tracing

/// Makes a span of every request, from its head to the last byte of its answer.
package struct TracedResponder<Inner: HTTPResponder>: HTTPResponder
where Inner.Context == APIContext {
    let inner: Inner
    /// `nil` where no traces are wanted.
    let tracer: RequestTracer?

    package init(inner: Inner, tracer: RequestTracer?) {
        self.inner = inner
        self.tracer = tracer
    }

    package func respond(to request: Request, context: APIContext) async throws -> Response {
        guard let tracer else { return try await inner.respond(to: request, context: context) }
        var parent = ServiceContext.topLevel
        tracer.extract(request.headers, into: &parent, using: FieldExtractor())
        let path = RequestTarget.redacted(request.head.path ?? "").prefix { $0 != "?" }
        // The rest of a path names one thing among many.
        let place = path.split(separator: "/").first?.prefix(32) ?? ""
        let span = tracer.startSpan(
            "\(request.method.rawValue) /\(place)", context: parent, ofKind: .server)
        span.attributes = SpanAttributes([
            "http.request.method": .string(request.method.rawValue),
            "url.path": .string(String(path)),
        ])
        return try await ServiceContext.$current.withValue(span.context) {
            var response = try await inner.respond(to: request, context: context)
            span.updateAttributes {
                $0["http.response.status_code"] = Int(response.status.code)
                $0["http.request.id"] = response.headers[.requestID]
            }
            if response.status.kind == .serverError { span.setStatus(SpanStatus(code: .error)) }
            let body = response.body
            response.body = ResponseBody(contentLength: body.contentLength) { writer in
                defer { span.end() }
                // Much is done only while the answer is written.
                try await ServiceContext.$current.withValue(span.context) {
                    try await body.write(writer)
                }
            }
            return response
        }
    }
}

private struct FieldExtractor: Extractor {
    func extract(key: String, from fields: HTTPFields) -> String? {
        HTTPField.Name(key).flatMap { fields[$0] }
    }
}

import NIOHTTP1
import Tracing

extension PeerCall {
    /// Runs the call in a client span of the current request, and passes the trace context to the peer.
    /// Background work belongs to no request and has no span.
    func traced(
        to destination: PeerConnectionPool.Destination,
        perform: (PeerCall) async throws -> PeerResponse
    ) async throws -> PeerResponse {
        guard ServiceContext.current != nil else { return try await perform(self) }
        return try await withSpan(head.method.rawValue, ofKind: .client) { span in
            if span.isRecording { span.attributes = attributes(for: destination) }
            var call = self
            InstrumentationSystem.instrument.inject(
                span.context, into: &call.head.headers, using: HeaderInjector())
            let response = try await perform(call)
            span.attributes["http.status_code"] = response.status
            if response.status >= 400 { span.setStatus(SpanStatus(code: .error)) }
            return response
        }
    }

    /// The tracer redacts credentials in the URL.
    private func attributes(for destination: PeerConnectionPool.Destination) -> SpanAttributes {
        let host = destination.host.contains(":") ? "[\(destination.host)]" : destination.host
        let target = head.uri.split(separator: "?", maxSplits: 1).map(String.init)
        var attributes = SpanAttributes()
        attributes["http.request.method"] = head.method.rawValue
        attributes["http.request.body.size"] =
            head.headers.first(name: "content-length").flatMap { Int($0) }
        attributes["server.address"] = destination.host
        attributes["server.port"] = destination.port
        attributes["url.scheme"] = "https"
        attributes["url.full"] = "https://\(host):\(destination.port)\(head.uri)"
        attributes["url.path"] = target.first
        attributes["url.query"] = target.dropFirst().first
        return attributes
    }
}

private struct HeaderInjector: Injector {
    /// A forwarded request already has its client's trace context.
    func inject(_ value: String, forKey name: String, into headers: inout HTTPHeaders) {
        headers.replaceOrAdd(name: name, value: value)
    }
}

/// Requests that are sent before their responses are needed, so that their latencies overlap.
///
/// Requests that are still pending when the lookahead is released are cancelled.
package final class Lookahead<Request: Hashable & Sendable, Response: Sendable> {
    private let send: @Sendable (Request) async throws -> Response
    /// Unstructured, because they outlive the call that starts them.
    private var tasks: [Request: Task<Response, any Error>] = [:]

    package init(send: @escaping @Sendable (Request) async throws -> Response) {
        self.send = send
    }

    deinit {
        for task in tasks.values { task.cancel() }
    }

    package var isEmpty: Bool { tasks.isEmpty }

    package func contains(_ request: Request) -> Bool { tasks[request] != nil }

    /// Sends a request unless it is pending.
    package func start(_ request: Request) {
        guard tasks[request] == nil else { return }
        tasks[request] = Task { [send] in try await send(request) }
    }

    package func cancel(_ request: Request) { tasks.removeValue(forKey: request)?.cancel() }

    /// Starts the missing requests and cancels all others.
    package func keep(_ requests: Set<Request>) {
        for request in tasks.keys where !requests.contains(request) { cancel(request) }
        for request in requests { start(request) }
    }

    /// The response to a request, which is sent now unless it is pending.
    package func response(to request: Request) async throws -> Response {
        guard let task = tasks.removeValue(forKey: request) else { return try await send(request) }
        return try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            task.cancel()
        }
    }
}

import Multiformats

/// Requests that were sent before their blocks are needed, so that their latencies overlap.
///
/// A body stays in its connection until it is read, so flow control bounds the memory.
final class GatewayLookahead {
    struct Request: Hashable {
        let cid: CID
        let asArchive: Bool
    }

    private let gateway: any Gateway
    /// Unstructured, because they outlive the call that starts them. Eviction cancels them.
    private var tasks: [Request: Task<GatewayResponse, any Error>] = [:]

    init(_ gateway: any Gateway) {
        self.gateway = gateway
    }

    deinit {
        for task in tasks.values { task.cancel() }
    }

    var isEmpty: Bool { tasks.isEmpty }

    /// Starts the missing requests and cancels all others.
    func keep(_ requests: Set<Request>) {
        for request in tasks.keys where !requests.contains(request) {
            tasks.removeValue(forKey: request)?.cancel()
        }
        for request in requests where tasks[request] == nil {
            tasks[request] = Task { [gateway] in
                try await gateway.get(request.cid, asArchive: request.asArchive)
            }
        }
    }

    func contains(_ request: Request) -> Bool { tasks[request] != nil }

    /// The response to a request, which is sent now unless it was sent ahead.
    func response(to request: Request) async throws -> GatewayResponse {
        guard let task = tasks.removeValue(forKey: request) else {
            return try await gateway.get(request.cid, asArchive: request.asArchive)
        }
        return try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            task.cancel()
        }
    }
}

import Pinset

/// Keeps the change that one request asks for from taking effect late (RFC 0042).
package struct WriteFence: Sendable {
    /// The requests that the current task serves. A batch of writes has several, and a job none.
    @TaskLocal package static var current: [WriteFence] = []

    /// A peer that can reach the log gets a new lease within a few seconds.
    private static let leaseTimeout = Duration.seconds(10)

    let presence: Presence
    private let forwarder: LeaseCondition?
    private let lateness: @Sendable () async -> String?

    /// - Parameters:
    ///   - presence: That of this peer.
    ///   - forwarder: The lease under which another peer forwarded the request.
    ///   - lateness: Why the request must no longer take effect; `nil` if it may.
    package init(
        presence: Presence, forwarder: LeaseCondition? = nil,
        lateness: @escaping @Sendable () async -> String?
    ) {
        self.presence = presence
        self.forwarder = forwarder
        self.lateness = lateness
    }

    /// Checks the requests of one command.
    ///
    /// - Returns: The lease for which the result holds; `nil` without a request.
    static func admit(_ fences: [WriteFence], as requestID: RequestID) async throws(LogError)
        -> LeaseCondition?
    {
        guard let presence = fences.first?.presence else { return nil }
        guard var lease = await presence.lease(until: .now + leaseTimeout) else {
            throw .refused(requestID, .leaseChanged)
        }
        for fence in fences {
            if let cause = await fence.lateness() { throw .refused(requestID, .late(cause: cause)) }
            if let forwarder = fence.forwarder, !lease.forwarders.contains(forwarder) {
                lease.forwarders.append(forwarder)
            }
        }
        return lease
    }
}

extension AuditActor {
    /// Attributes the commands of `body` to this actor.
    ///
    /// - Parameter fence: That of the request. A job has none, even if a request has started it.
    package func perform<Value>(
        behind fence: WriteFence? = nil, isolation: isolated (any Actor)? = #isolation,
        _ body: () async throws -> Value
    ) async rethrows -> Value {
        try await WriteFence.$current.withValue(fence.map { [$0] } ?? []) {
            try await Self.$current.withValue([self], operation: body, isolation: isolation)
        }
    }
}

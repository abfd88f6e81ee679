import AsyncSupport
import IngestAPI
import NIOCore
import PosixIO

/// The memory for request bodies that are held whole, on all listeners.
///
/// Each owner has a share. A body that arrives slowly loses its memory if other requests need it.
package final class BodyBudget: Sendable {
    /// A body has not arrived within its deadline.
    package struct Overdue: CodedError {
        let seconds: Int

        package var errorCode: ErrorCode { .bodyCut }
        package var description: String {
            "the request body did not arrive within \(seconds) s while other requests waited for "
                + "memory; retry with fewer concurrent requests"
        }
    }

    package static let shared = BodyBudget(
        byteCount: MemoryBudget.current.scaled(48 << 20),
        deadlineSeconds: DiskSeam.limit(30, "BODY_SECONDS"))

    /// Longer than the deadline, so that a request outlasts the slow bodies before it.
    private static let waitLimit = Duration.seconds(45)

    private let memory: AsyncSemaphore
    private let deadlineSeconds: Int

    init(byteCount: Int, deadlineSeconds: Int) {
        memory = AsyncSemaphore(limit: byteCount)
        self.deadlineSeconds = deadlineSeconds
    }

    /// Waits for memory, and holds it while `body` runs.
    ///
    /// - Parameter owner: That of the request's token; `nil` without access control.
    package func withMemory<Value>(
        byteCount: Int, for owner: String?, within limit: Duration? = nil,
        _ body: () async throws -> Value
    ) async throws -> Value {
        let limit = limit ?? Self.waitLimit
        do {
            return try await memory.withUnits(byteCount, for: owner, timeout: limit, body)
        } catch is AsyncSemaphore.TimedOut {
            throw Problem(
                .tooManyRequests,
                "no memory for the request body became available within \(limit.components.seconds) s; "
                    + "retry with fewer concurrent requests, or raise data.memory",
                retryAfterSeconds: 5)
        }
    }

    /// Runs `receive`, in which reading the body throws `Overdue` once it must yield its memory.
    ///
    /// - Parameter isStrict: The deadline applies even if no other request is waiting.
    package func withDeadline<Value>(
        for context: APIContext, isStrict: Bool = false, _ receive: () async throws -> Value
    ) async rethrows -> Value {
        let channel = context.channel
        let timer = channel.eventLoop.scheduleRepeatedTask(
            initialDelay: .seconds(Int64(deadlineSeconds)), delay: .seconds(1)
        ) { timer in
            guard isStrict || self.memory.hasWaiters else { return }
            timer.cancel()
            channel.pipeline.fireErrorCaught(Overdue(seconds: self.deadlineSeconds))
        }
        defer { timer.cancel() }
        return try await receive()
    }
}

import HTTPTypes
import NIOCore
import Synchronization

/// One accepted connection, and whether the work for it may be cancelled.
///
/// Only reads are cancelled when the client disconnects. A write ends with its truncated body, or
/// completes: interrupting it would also interrupt its cleanup.
final class ClientConnection: Sendable {
    private struct State {
        var requestCount = 0
        var idleSince = ContinuousClock.now
        var isCancellable = false
        var isDisconnected = false
        var isCancelled = false
        var whenIdle: (@Sendable () -> Void)?
    }

    /// The connection that the current task serves.
    @TaskLocal static var current: ClientConnection?

    private let channel: any Channel
    /// The event loop and the request's task both update it.
    private let state = Mutex(State())
    private let ending = AsyncStream.makeStream(of: Void.self)

    init(_ channel: any Channel) {
        self.channel = channel
    }

    /// `nil` while a request is in progress.
    var idleSince: ContinuousClock.Instant? {
        state.withLock { $0.requestCount == 0 ? $0.idleSince : nil }
    }

    /// Whether a request was cancelled because its client has disconnected.
    var isCancelled: Bool { state.withLock { $0.isCancelled } }

    /// Runs `body`, which serves the connection's requests, until it returns or is cancelled.
    func serve(_ body: @escaping @Sendable () async -> Void) async {
        channel.closeFuture.whenComplete { _ in self.noteDisconnect() }
        await withDiscardingTaskGroup { group in
            group.addTask {
                await Self.$current.withValue(self) { await body() }
                self.ending.continuation.finish()
            }
            for await _ in ending.stream {}
            group.cancelAll()
        }
    }

    func beginRequest(isCancellable: Bool) {
        update { state in
            state.requestCount += 1
            state.isCancellable = isCancellable
        }
    }

    /// Declares that the rest of the current request changes nothing.
    func allowCancellation() { update { $0.isCancellable = true } }

    /// Calls `action` once, after the response to the current request has been written.
    func whenIdle(_ action: @escaping @Sendable () -> Void) {
        state.withLock { $0.whenIdle = action }
    }

    func endRequest() {
        let action = state.withLock { state -> (@Sendable () -> Void)? in
            state.requestCount -= 1
            state.idleSince = .now
            return state.requestCount == 0 ? state.whenIdle.take() : nil
        }
        action?()
    }

    func noteDisconnect() { update { $0.isDisconnected = true } }

    func close() {
        noteDisconnect()
        channel.close(promise: nil)
    }

    private func update(_ change: (inout State) -> Void) {
        let isCancelled = state.withLock { state in
            change(&state)
            if state.isDisconnected, state.isCancellable, state.requestCount > 0 {
                state.isCancelled = true
            }
            return state.isCancelled
        }
        if isCancelled { ending.continuation.finish() }
    }
}

extension HTTPResponse.Status {
    /// nginx's status for a request whose client has disconnected. It appears only in metrics and traces.
    static let clientClosedRequest = HTTPResponse.Status(code: 499)
}

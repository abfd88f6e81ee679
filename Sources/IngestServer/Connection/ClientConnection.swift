import Glibc
import HTTPTypes
import Hummingbird
import NIOCore
import Synchronization

/// One accepted connection, and whether the work for it may be cancelled.
///
/// Only reads are cancelled when the client disconnects: interrupting a write would also interrupt its
/// cleanup. A write ends with its truncated body, is refused by its `WriteFence`, or completes.
package final class ClientConnection: Sendable {
    private struct State {
        var requestCount = 0
        var connectedAt = ContinuousClock.now
        var isRetired = false
        var isOfAdmittedUser = false
        var idleSince = ContinuousClock.now
        var isCancellable = false
        var isDisconnected = false
        var isCancelled = false
        var whenIdle: (@Sendable () -> Void)?
    }

    /// The connection that the current task serves.
    @TaskLocal package static var current: ClientConnection?

    private let channel: any Channel
    /// The event loop and the request's task both update it.
    private let state = Mutex(State())
    private let ending = AsyncStream.makeStream(of: Void.self)

    init(_ channel: any Channel) {
        self.channel = channel
        // Nothing has been sent yet, so this is the time that it has spent in the accept queue.
        (channel as? any SocketOptionProvider)?.getTCPInfo().whenSuccess { info in
            let waited = Duration.milliseconds(info.tcpi_last_data_sent)
            self.state.withLock { $0.connectedAt = .now - waited }
        }
    }

    /// When the kernel established the connection.
    var connectedAt: ContinuousClock.Instant { state.withLock { $0.connectedAt } }

    /// When the kernel last received data; `nil` if the client has closed its side.
    func lastReceipt() async -> ContinuousClock.Instant? {
        guard let socket = channel as? any SocketOptionProvider else { return .now }
        let receipt = socket.getTCPInfo().map { info -> ContinuousClock.Instant? in
            guard Int(info.tcpi_state) == Int(TCP_ESTABLISHED) else { return nil }
            return .now - .milliseconds(info.tcpi_last_data_recv)
        }
        // Only a closed socket cannot be examined.
        return try? await receipt.get()
    }

    /// Whether a daemon without tokens has admitted the local user who opened it.
    var isOfAdmittedUser: Bool { state.withLock { $0.isOfAdmittedUser } }

    func noteAdmittedUser() { state.withLock { $0.isOfAdmittedUser = true } }

    /// Makes the response to the current request the last one.
    func retire() { state.withLock { $0.isRetired = true } }

    func markIfLast(_ response: inout Response) {
        if state.withLock({ $0.isRetired }) { response.headers[.connection] = "close" }
    }

    /// `nil` while a request is in progress.
    var idleSince: ContinuousClock.Instant? {
        state.withLock { $0.requestCount == 0 ? $0.idleSince : nil }
    }

    /// Whether a request was cancelled because its client has disconnected.
    package var isCancelled: Bool { state.withLock { $0.isCancelled } }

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
    package func allowCancellation() { update { $0.isCancellable = true } }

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
        guard state.withLock({ $0.isRetired }) else { return }
        // Closing now, with a body unread, would reset the connection and lose the response.
        channel.eventLoop.scheduleTask(in: .seconds(1)) { self.close() }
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
    package static let clientClosedRequest = HTTPResponse.Status(code: 499)
}

import AsyncSupport
import PeerRuntime
import Pinset
import ShardStorage
import Synchronization

/// Numbers outgoing transfers, and runs one incoming transfer per reservation at a time.
final class TransferAttempts: Sendable {
    private struct Incoming: Sendable {
        let transfer: ShardTransfer
        let superseded = OneShot<Void, CancellationError>()
        /// Awaited only by the direct successor.
        let exited = OneShot<Void, Never>()
    }

    /// Starts at the wall clock, so that a restarted coordinator supersedes its previous process.
    private let lastNumber = Atomic<UInt64>(LogTime.wallClock().millisecondsSinceEpoch * 1000)
    private let incoming = Mutex<[ReceivedShards.Place: Incoming]>([:])

    func nextNumber() -> UInt64 { lastNumber.add(1, ordering: .relaxed).newValue }

    /// Cancels an older attempt, waits for it to exit, and runs `body` until a newer attempt arrives.
    ///
    /// - Throws: `ShardIntakeError.busy` or `.superseded`, and the errors of `body`.
    func runExclusively<Value: Sendable>(
        _ transfer: ShardTransfer, _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        let place = ReceivedShards.Place(upload: transfer.upload, number: transfer.number)
        let attempt = Incoming(transfer: transfer)
        let previous = try incoming.withLock { incoming -> Incoming? in
            if let other = incoming[place] {
                try IntakeRules.checkSupersedes(transfer, other.transfer)
            }
            return incoming.updateValue(attempt, forKey: place)
        }
        defer {
            incoming.withLock { if $0[place]?.exited === attempt.exited { $0[place] = nil } }
            attempt.exited.resolve(.success(()))
        }
        previous?.superseded.resolve(.success(()))
        await previous?.exited.value()
        return try await withThrowingTaskGroup(of: Value.self) { group in
            group.addTask { try await body() }
            group.addTask {
                try await attempt.superseded.value(ifCancelled: CancellationError())
                throw ShardIntakeError.superseded(transfer.upload, number: transfer.number)
            }
            defer { group.cancelAll() }
            guard let value = try await group.next() else { throw CancellationError() }
            return value
        }
    }
}

import Multiformats
import Pinset

/// A peer's replica of the pinset and the log that changes it. `PinsetDriver` implements it.
package protocol ReplicatedState: AuditTrail {
    /// Runs `body` between two batches of commands. The log waits, so `body` must be short.
    func read<Result: Sendable>(
        _ level: ReadLevel, _ body: @Sendable (PinsetState) throws -> Result
    ) async throws -> Result

    /// Returns the outcome once the command is applied and durable. Idempotent per request ID.
    func append(_ command: Command, as requestID: RequestID, if condition: LeaseCondition?)
        async throws(LogError) -> Outcome
    func makeRequestID() -> RequestID

    /// Subscribes one consumer to changes for the life of the process.
    func effects() async -> EffectStream

    /// Makes the applied commands survive a power failure without the help of the log. Call it before
    /// deleting what an older state would need.
    ///
    /// - Returns: The last of them.
    @discardableResult
    func persist() async throws(LogError) -> LogIndex

    var position: LogPosition { get }
    func newestIndex() async throws(LogError) -> LogIndex
    func waitUntilApplied(_ index: LogIndex) async throws(LogError)

    /// Holds the liveness lease of `peer` until the task is cancelled.
    func keepAlive(
        _ peer: PeerID, showing sign: LifeSign,
        began: @escaping @Sendable (UInt64) async throws -> Void) async throws
    /// `nil` for a standalone daemon.
    func livePeers() async throws(LogError) -> [PeerID: LifeSign]?
    var isLogReachable: Bool { get }
    func probeLog() async -> Bool

    func endings(of coordinator: PeerID) async -> [UploadRecord.Ending: Int]
    func stateDigest() async throws(LogError) -> StateDigest

    var statePath: String { get }
    /// Whether the local files have been reconciled with this state file before.
    func isSettled() throws -> Bool
    func markSettled() throws
}

extension ReplicatedState {
    /// Reads the local replica, which may be stale.
    package func read<Result: Sendable>(_ body: @Sendable (PinsetState) throws -> Result)
        async throws -> Result
    { try await read(.plain, body) }
}

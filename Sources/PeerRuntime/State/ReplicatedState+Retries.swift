import AsyncSupport
import Logging
import Pinset

extension ReplicatedState {
    /// How long a command whose outcome is unknown is repeated, unless it must be known.
    private static var patience: Duration { .seconds(15) }

    /// Appends a command and waits until it is applied and durable.
    ///
    /// - Throws: `CommandRefused` when the state refused it, `LogError` when it has no outcome.
    @discardableResult
    package func perform(_ command: Command) async throws -> Outcome {
        try await perform(command, until: .now + Self.patience)
    }

    /// As `perform`, but does not give up while the command may be in the log: for commands after
    /// which a wrong guess would cost data.
    @discardableResult
    package func settle(_ command: Command) async throws -> Outcome {
        try await perform(command, until: nil)
    }

    private func perform(
        _ command: Command, until deadline: ContinuousClock.Instant?
    ) async throws -> Outcome {
        // The commands that users can observe are those with an audit entry.
        let fences = command.needsActor ? WriteFence.current : []
        while true {
            let requestID = makeRequestID()
            let lease = try await WriteFence.admit(fences, as: requestID)
            do {
                return try await perform(command, as: requestID, if: lease, until: deadline)
            } catch LogError.refused(_, .leaseChanged) {
                // The next lease shows whether this peer was marked down in between.
                if let lease { fences.first?.presence.noteEnd(of: lease) }
            }
        }
    }

    private func perform(
        _ command: Command, as requestID: RequestID, if condition: LeaseCondition?,
        until deadline: ContinuousClock.Instant?
    ) async throws -> Outcome {
        var mayBeDone = false
        let outcome = try await repeating { () async throws(LogError) in
            try await append(command, as: requestID, if: condition)
        } while: { error in
            if case .unknownOutcome = error { mayBeDone = true }
            return mayBeDone && deadline.map { .now < $0 } ?? true
        }
        if let refusal = outcome.refusal { throw CommandRefused(refusal: refusal) }
        return outcome
    }

    /// Applies the commands that were in the log at the time of the call.
    ///
    /// - Returns: `false` after a timeout or cancellation.
    package func catchUp(within limit: Duration) async -> Bool {
        // The log reports the causes of failures itself.
        let isCurrent = try? await withTimeout(limit) {
            try await Backoff().poll { try? await self.read(.linearizable) { _ in true } }
        }
        return isCurrent == true
    }

    /// Appends a command once, however long the log cannot be reached, until this peer stops.
    @discardableResult
    package func appendPersistently(
        _ command: Command, if condition: LeaseCondition? = nil, logger: Logger
    ) async throws -> Outcome {
        let requestID = makeRequestID()
        return try await persistently(logger) { () async throws(LogError) in
            try await self.append(command, as: requestID, if: condition)
        }
    }

    /// Waits until everything is applied that was in the log when this began.
    package func catchUp(logger: Logger) async throws {
        let newest = try await persistently(logger) { () async throws(LogError) in
            try await self.newestIndex()
        }
        try await waitUntilApplied(newest)
    }

    private func persistently<Result: Sendable>(
        _ logger: Logger, _ body: () async throws(LogError) -> Result
    ) async throws(LogError) -> Result {
        try await repeating(body) { error in
            logger.warning("waiting for the log", metadata: ["cause": "\(error)"])
            return true
        }
    }

    /// Repeats what the engine does not answer, with growing pauses.
    ///
    /// - Parameter goesOn: Whether to try again after an error that may pass.
    package func repeating<Result: Sendable>(
        _ body: () async throws(LogError) -> Result, while goesOn: (LogError) -> Bool
    ) async throws(LogError) -> Result {
        try await Backoff().retry(body) { $0.isPassing && goesOn($0) }
    }

}

import AsyncSupport
import Multiformats
import PeerRuntime
import Pinset

extension ReplicatedState {
    /// Precedes the removal of holders, which any reservation on them would prevent.
    ///
    /// It releases the waiting uploads' reservations, aborts the spare uploads of peers that are down,
    /// and waits for the other spare uploads to expire. One that remains after that time is in use.
    package func releaseIdleReservations(on holders: Set<PeerID>) async throws {
        let commands = try await read { state -> [Command] in
            let spare = state.spareUploads(on: holders).filter {
                state.peer($0.options.coordinator)?.status != .up
            }
            let waiting = state.waitingUploads.filter { state.holdsReservations($0.id) }
            return spare.map { .abortUpload($0.id, reason: "its peer is down") }
                + waiting.map { .lease(.releaseReservations($0.id)) }
        }
        for command in commands { try await performUnlessEnded(command) }
        try await awaitExpiry { $0.spareUploads(on: holders).isEmpty }
    }

    /// Performs a command that releases an upload, which may have ended meanwhile.
    package func performUnlessEnded(_ command: Command) async throws {
        do {
            try await perform(command)
        } catch let error as CommandRefused {
            guard case .uploadEnded = error.refusal else { throw error }
        }
    }

    /// Waits for the idle spare uploads of these peers to expire. Only the peer knows whether a write
    /// is using one, but one that remains afterwards is in use or follows a write.
    package func awaitSpareUploads(of peers: Set<PeerID>) async throws {
        try await awaitExpiry { state in
            !state.allOpenUploads.contains {
                $0.options.role == .spare && peers.contains($0.options.coordinator)
            }
        }
    }

    private func awaitExpiry(_ hasExpired: @escaping @Sendable (PinsetState) -> Bool) async throws {
        _ = try await withTimeout(SpareUploads.lifetime * 3) {
            try await Backoff(limit: .milliseconds(100)).wait { try await self.read(hasExpired) }
        }
    }
}

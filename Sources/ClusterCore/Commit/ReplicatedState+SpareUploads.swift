import AsyncSupport
import Multiformats
import PeerRuntime
import Pinset

extension ReplicatedState {
    /// Precedes the removal of holders, which any reservation on them would prevent.
    ///
    /// It aborts the spare uploads of peers that are down, and waits for the others to expire. One
    /// that remains after that time is in use.
    package func releaseSpareUploads(on holders: Set<PeerID>) async throws {
        let abandoned = try await read { state in
            state.spareUploads(on: holders).filter {
                state.peer($0.options.coordinator)?.status != .up
            }
        }
        for upload in abandoned {
            do {
                try await perform(.abortUpload(upload.id, reason: "its peer is down"))
            } catch let error as CommandRefused {
                guard case .uploadEnded = error.refusal else { throw error }
            }
        }
        try await awaitExpiry { $0.spareUploads(on: holders).isEmpty }
    }

    /// Waits for the idle spare uploads of these peers to expire. Only the peer knows whether a write
    /// is using one, but one that remains afterwards is in use or follows a write.
    package func awaitSpareUploads(of peers: Set<PeerID>) async throws {
        try await awaitExpiry { state in
            !state.allOpenUploads.contains {
                $0.options.isSpare && peers.contains($0.options.coordinator)
            }
        }
    }

    private func awaitExpiry(_ hasExpired: @escaping @Sendable (PinsetState) -> Bool) async throws {
        _ = try await withTimeout(SpareUploads.lifetime * 3) {
            try await Backoff(limit: .milliseconds(100)).wait { try await self.read(hasExpired) }
        }
    }
}

import Multiformats
import PeerRuntime
import Pinset

/// Decides whether a write may be one that its client has given up (RFC 0042).
///
/// A request can wait in a socket for any time, so the rules use the times that the kernel has.
package struct WriteAdmission: Sendable {
    /// What is known about a request when its change is about to be proposed.
    struct Evidence {
        var connectedAt: ContinuousClock.Instant
        /// When the last byte arrived; `nil` if the client has closed its side of the connection.
        var receivedAt: ContinuousClock.Instant?
        var isForwarded = false
        var returnedAt: ContinuousClock.Instant?
        var stallEnd: ContinuousClock.Instant?

        var predatesReturn: Bool { returnedAt.map { connectedAt < $0 } ?? false }

        /// Without an interruption, a client that closes its side may still wait for the response.
        /// Peers never do that.
        var isInDoubt: Bool {
            isForwarded || predatesReturn || stallEnd.map { connectedAt < $0 } ?? false
        }

        var lateness: String? {
            guard isInDoubt else { return nil }
            guard let receivedAt else { return "its sender has closed the connection" }
            guard let returnedAt, receivedAt < returnedAt else { return nil }
            return "this server was marked down after it had received the request"
        }
    }

    private static let catchUpTimeout = Duration.seconds(5)

    private let peer: PeerID
    private let driver: any ReplicatedState
    private let presence: Presence
    private let stalls = StallWatch()

    init(peer: PeerID, driver: any ReplicatedState, presence: Presence) {
        self.peer = peer
        self.driver = driver
        self.presence = presence
        stalls.start()
    }

    /// The fence of a write that begins on the current connection.
    ///
    /// - Throws: If the connection predates this peer's return. It is closed after the response.
    package func admit() throws -> WriteFence? {
        guard let connection = ClientConnection.current else { return nil }
        if evidence(of: connection).predatesReturn {
            connection.retire()
            throw Problem(
                .unavailable,
                "this server was down while the connection was open, so the request may be outdated "
                    + "and was not applied; send it again on a new connection",
                retryAfterSeconds: 1)
        }
        return WriteFence(presence: presence) { await lateness(on: connection, isForwarded: false) }
    }

    /// The fence of a write that another peer has forwarded on the current connection.
    ///
    /// - Parameter lease: That peer's lease; `nil` if its release sends none.
    package func admitForwarded(under lease: LeaseCondition?) -> WriteFence? {
        guard let connection = ClientConnection.current else { return nil }
        return WriteFence(presence: presence, forwarder: lease) {
            await lateness(on: connection, isForwarded: true)
        }
    }

    /// The lease to send with the current write, which would look like a new one to another peer.
    ///
    /// - Returns: `nil` if the write must not be forwarded.
    package func leaseForForwarding() async throws -> LeaseCondition? {
        guard let connection = ClientConnection.current else { return nil }
        // After a stall, this peer may not know yet that it was marked down.
        if evidence(of: connection).isInDoubt, await !driver.catchUp(within: Self.catchUpTimeout) {
            return nil
        }
        // The lease comes first, so that it covers a hang at any point after the checks.
        let lease = await presence.lease(until: .now + Self.catchUpTimeout)
        let isUp = try await driver.read(.applied) { [peer] in $0.member(peer)?.status == .up }
        return await lateness(on: connection, isForwarded: false) == nil && isUp ? lease : nil
    }

    private func lateness(on connection: ClientConnection, isForwarded: Bool) async -> String? {
        var evidence = evidence(of: connection)
        evidence.isForwarded = isForwarded
        if evidence.isInDoubt { evidence.receivedAt = await connection.lastReceipt() }
        return evidence.lateness
    }

    private func evidence(of connection: ClientConnection) -> Evidence {
        Evidence(
            connectedAt: connection.connectedAt, returnedAt: presence.returnedAt,
            stallEnd: stalls.lastStallEnd())
    }
}

import AsyncSupport
import EtcdClient
import Multiformats
import PeerRuntime
import Pinset

/// Who is alive, by keys that go with their peer's lease.
struct EtcdLiveness: Sendable {
    let client: EtcdClient
    let keys: EtcdLogKeys
    let limits: EtcdLog.Limits
    /// Tells this process from others that live, or lived, under its identity.
    let process: ProcessNonce

    /// Keeps `peer` alive, under one lease after another, until the task is cancelled; then the lease
    /// is given back, so that others need not wait for it to run out.
    ///
    /// - Parameter began: Told the number of each lease once others can see it.
    /// - Throws: `IdentityInUse` when another process keeps the same peer alive. One that was killed
    ///   is waited for until its lease has run out.
    func keepAlive(
        _ peer: PeerID, showing sign: LifeSign, seconds: Int,
        began: @Sendable (UInt64) async throws -> Void
    ) async throws {
        var backoff = Backoff()
        var foreignSince: ContinuousClock.Instant?
        while !Task.isCancelled {
            var held: UInt64?
            do {
                let lease = try await client.grantLease(
                    seconds: seconds, timeout: limits.answerTimeout)
                held = lease
                if try await isTaken(peer, showing: sign, under: lease) {
                    foreignSince = nil
                    try await began(lease)
                    backoff.reset()
                    while try await isRenewed(lease) {
                        try await Task.sleep(for: limits.leaseRenewalInterval)
                    }
                } else {
                    let since = foreignSince ?? .now
                    foreignSince = since
                    // Each new leader of etcd gives every lease its whole time again.
                    guard .now - since < .seconds(seconds) * 3 else {
                        throw IdentityInUse(peer: peer)
                    }
                    await giveBack(lease)
                    held = nil
                }
            } catch {
                guard Task.isCancelled || error is EtcdError else {
                    if let held { await giveBack(held) }
                    throw error
                }
                // After an outage etcd gives every lease its whole time again.
                foreignSince = nil
            }
            if Task.isCancelled, let held { await giveBack(held) }
            _ = await backoff.wait()
        }
    }

    /// Whether the peer's key is this process's now.
    private func isTaken(
        _ peer: PeerID, showing sign: LifeSign, under lease: UInt64
    ) async throws -> Bool {
        let key = keys.life(of: peer)
        let value = process.bytes + Array(sign.address.utf8)
        var puts = [EtcdOperation.put(key, value: value, lease: lease)]
        if let byteCount = sign.headroomByteCount {
            let text = Array("\(byteCount)".utf8)
            puts.append(.put(keys.headroom(of: peer), value: text, lease: lease))
        }
        if let version = sign.version {
            puts.append(.put(keys.version(of: peer), value: Array("\(version)".utf8), lease: lease))
        }
        let first = try await client.transact(
            if: [.isAbsent(key)], then: puts, otherwise: [.range(EtcdRange(.one(key)))],
            timeout: limits.answerTimeout)
        guard !first.isDone, let holder = first.ranges.first??.keyValues.first else {
            return first.isDone
        }
        // An earlier lease of this process.
        guard holder.value == value else { return false }
        return try await client.transact(
            if: [.isUnchanged(key, since: holder.modRevision)], then: puts,
            timeout: limits.answerTimeout
        ).isDone
    }

    /// Whether a lease is still there, as soon as etcd says so.
    private func isRenewed(_ lease: UInt64) async throws -> Bool {
        try await Backoff().retry {
            try await client.renewLease(lease, timeout: limits.answerTimeout)
        } while: {
            $0 is EtcdError
        }
    }

    /// Peers that live by etcd.
    func livePeers() async throws -> [PeerID: LifeSign] {
        let found = try await client.range(
            EtcdRange(.beginning(keys.alive)), timeout: limits.answerTimeout)
        return keys.lifeSigns(in: found.keyValues)
    }

    private func giveBack(_ lease: UInt64) async {
        // In a task of its own: this one is cancelled. A lease that stays runs out by itself.
        let client = client
        await Task.detached { try? await client.revokeLease(lease, timeout: .seconds(1)) }.value
    }
}

/// A random number of one process's life. It begins the value of its key among the live ones; the address
/// follows.
package struct ProcessNonce: Equatable, Sendable {
    package static let byteCount = 8

    package let bytes: [UInt8]

    package init() {
        var random = SystemRandomNumberGenerator()
        bytes = withUnsafeBytes(of: random.next(), Array.init)
    }

    /// In hexadecimal.
    package var text: String { Hexadecimal.text(bytes) }

    package init?(text: String) {
        guard let bytes = Hexadecimal.bytes(text), bytes.count == Self.byteCount else { return nil }
        self.bytes = bytes
    }

    /// Whether a live peer's key was made by this process.
    package func made(_ value: [UInt8]) -> Bool { value.starts(with: bytes) }
}

/// Another process lives under this peer's identity.
package struct IdentityInUse: Error, CustomStringConvertible {
    let peer: PeerID

    package var description: String {
        """
        another process has the identity of server \(peer): its data directory was copied, or is used on \
        two machines; stop one of them, and create new servers with ingestd init. To keep the \
        copy instead of the original, first remove the copy's etcd directory: its Raft state \
        is stale
        """
    }
}

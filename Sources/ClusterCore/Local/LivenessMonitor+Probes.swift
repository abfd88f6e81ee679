import Foundation
import Multiformats
import PeerRuntime
import Pinset

/// The result of one request to another peer's peer port.
package enum PeerProbe: Equatable, Sendable {
    /// The offset is the remote clock minus the local clock.
    case reachable(clockOffsetMilliseconds: Int64, disk: DiskStatus? = nil)
    case unreachable(cause: String)

    /// After a crash, the lease of the previous process keeps a peer recorded as up.
    package static let starting = unreachable(cause: "it is starting")

    package static let refusedCause = "connection refused"
    package static let timeoutCause = "timed out"

    package var failure: String? {
        if case .unreachable(let cause) = self { cause } else { nil }
    }

    /// Shortens the common causes.
    static func cause(of error: any Error) -> String {
        guard case PeerError.unreachable(_, let cause) = error else { return "\(error)" }
        let plain = [
            ("Connection refused", refusedCause), ("timed out", timeoutCause),
            ("sslError", "the TLS handshake failed, so it may use another cluster secret"),
        ]
        return plain.first { cause.contains($0.0) }?.1 ?? cause
    }
}

extension LivenessMonitor {
    /// What a probe of this peer would report about its disks.
    package var localDisk: DiskStatus { diskStatus() }

    /// Concurrently probes the other members that are recorded as up. Needs no quorum.
    package func probeMembers(timeout: Duration) async throws -> [PeerID: PeerProbe] {
        guard let client else { return [:] }
        let members = try await driver.read { $0.members }
        return await withTaskGroup(of: [PeerID: PeerProbe].self) { group in
            for member in members where member.peer != id && member.status == .up {
                group.addTask {
                    var probe = await Self.probe(member, through: client, timeout: timeout)
                    // One slow handshake or stale connection must not mark data as unavailable.
                    if probe.failure != nil {
                        probe = await Self.probe(member, through: client, timeout: timeout)
                    }
                    return [member.peer: probe]
                }
            }
            var probes: [PeerID: PeerProbe] = [:]
            for await probe in group { probes.merge(probe) { $1 } }
            return probes
        }
    }

    static func probe(
        _ member: PeerRecord, through client: any PeerNetwork, timeout: Duration
    ) async -> PeerProbe {
        do {
            let info = try await client.clusterInfo(of: member, timeout: timeout)
            if info.isStarting == true { return .starting }
            let local = LogTime.wallClock().millisecondsSinceEpoch
            return .reachable(
                clockOffsetMilliseconds: Int64(clamping: info.time) - Int64(clamping: local),
                disk: info.disk)
        } catch {
            return .unreachable(cause: PeerProbe.cause(of: error))
        }
    }
}

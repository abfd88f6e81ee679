import IngestAPI
import Multiformats
import PeerRuntime
import PosixIO

/// Certificates, the rotation of the cluster secret (RFC 0041), and disk encryption.
extension HealthModel {
    private typealias Report = (peer: PeerID, secret: KeyStatus.Secret)

    var certificateIssues: [HealthIssue] {
        disks.flatMap { peer, status in
            (status.keys?.certificateEnds ?? [:]).sorted(by: <).compactMap { setting, end in
                CertificateExpiry(setting: setting, end: end, now: observed.now).map {
                    HealthIssue(
                        code: $0.hasExpired ? .certificateExpired : .certificateExpiring,
                        message: "on server \(label(peer)), \($0.message)", remedy: $0.remedy,
                        peers: [peer])
                }
            }
        }
    }

    /// The usual cause is a replacement disk that was not encrypted.
    var encryptionNotes: [String] {
        let all = disks.flatMap { peer, status in
            (status.encryption ?? [:]).map { path, value in
                (
                    "\(record(peer)?.name ?? "\(peer)"):\(path.isEmpty ? "(data directory)" : path)",
                    value
                )
            }
        }
        let plain = all.filter { $0.1 == .no }.map(\.0).sorted()
        guard !plain.isEmpty, all.contains(where: { $0.1 == .yes }) else { return [] }
        let others = plain.count > 5 ? " and \(plain.count - 5) more" : ""
        return [
            "some disks are encrypted, but not \(plain.prefix(5).joined(separator: ", "))\(others); "
                + "see \"Disk encryption\" in the manual"
        ]
    }

    var rotationNotes: [String] {
        let reports: [Report] = disks.compactMap { peer, status in
            status.keys?.secret.map { (peer, $0) }
        }
        let trusted = Set(
            reports.flatMap { [$0.secret.inUse, $0.secret.next, $0.secret.previous] }
        )
        .compactMap(\.self)
        guard trusted.count > 1 || reports.contains(where: \.secret.needsRestart) else { return [] }
        let absent = observed.members.map(\.peer).filter { id in !reports.contains { $0.peer == id }
        }
        let steps = reports.map { "\(label($0.peer)) \(Self.step(of: $0.secret))" }.sorted()
        var next = trusted.count > 2 ? remedy(forConflictAmong: reports) : nextStep(for: reports)
        // A peer that is running but cannot be reached may be at any step.
        let running = absent.filter { record($0)?.status == .up || !observed.hasQuorum }
        if !running.isEmpty {
            next =
                "run `ingest-cli health` through \(labels(running)), whose step is unknown here, "
                + "before you change anything"
        } else if !absent.isEmpty {
            next +=
                ". The step of \(labels(absent)) is unknown; a server that stays down needs all "
                + "three steps before its next start"
        }
        return [
            "the cluster secret is being rotated: \(steps.joined(separator: "; ")). Next, \(next)"
        ]
    }

    private static func step(of secret: KeyStatus.Secret) -> String {
        let other =
            secret.next.map { " and has added \($0)" }
            ?? secret.previous.map { " and still trusts \($0)" } ?? " only"
        return "uses \(secret.inUse)\(other)" + (secret.needsRestart ? ", but needs a restart" : "")
    }

    private func remedy(forConflictAmong reports: [Report]) -> String {
        let added = reports.filter { $0.secret.next != nil }.map(\.peer)
        return
            "the servers have different new secrets, so run `ingestd secret drop` and restart on "
            + "\(labels(added)), and add the same file on every server"
    }

    private func nextStep(for reports: [Report]) -> String {
        func names(where isIncluded: (KeyStatus.Secret) -> Bool) -> String? {
            let peers = reports.filter { isIncluded($0.secret) }.map(\.peer)
            return peers.isEmpty ? nil : labels(peers)
        }
        if let waiting = names(where: \.needsRestart) { return "restart \(waiting), one at a time" }
        let new =
            reports.first { $0.secret.previous != nil }?.secret.inUse
            ?? reports.compactMap(\.secret.next).first
        if let peers = names(where: { $0.inUse != new && $0.next != new }) {
            return "run `ingestd secret add NEW_FILE` on \(peers) and restart each; or cancel with "
                + "`ingestd secret drop` on the others"
        }
        if let peers = names(where: { $0.inUse != new }) {
            return "give every client the api-ca.crt with both CAs, and then run "
                + "`ingestd secret use NEW_FILE` on \(peers) and restart each"
        }
        return "give every S3 client new keys, and then run `ingestd secret drop` on "
            + "\(names { $0.next != nil || $0.previous != nil } ?? "") and restart each"
    }
}

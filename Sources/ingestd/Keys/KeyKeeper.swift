import Foundation
import Logging
import Multiformats
import PeerRuntime
import PeerTransport
import Pinset
import PosixIO
import Synchronization

/// Renews the API certificate that the daemon has issued, and reports its keys for `health`.
final class KeyKeeper: Sendable {
    private static let interval = Duration.seconds(1)
    /// After a renewal that failed or was not possible.
    private static let retryInterval = Duration.seconds(60)

    private let configuration: DaemonConfiguration
    /// Whether the secret file differs from what this process uses.
    private let needsRestart = Atomic(false)

    init(_ configuration: DaemonConfiguration) { self.configuration = configuration }

    var status: KeyStatus {
        var status = KeyStatus(certificateEnds: configuration.certificateEnds)
        guard let keyring = configuration.cluster?.secret else { return status }
        var secret = KeyStatus.Secret(inUse: keyring.current.fingerprint)
        if case .next(let next) = keyring.other { secret.next = next.fingerprint }
        if case .previous(let previous) = keyring.other { secret.previous = previous.fingerprint }
        secret.needsRestart = needsRestart.load(ordering: .relaxed)
        status.secret = secret
        return status
    }

    /// Brings the certificate up to date before the listeners start.
    func prepare(_ log: Logger) async throws {
        // A certificate of any other origin may come from a pipe, which can be read only once.
        var isIssued = false
        attempt(log) {
            isIssued = try loadCertificate() != nil
            if let keyring = configuration.cluster?.secret {
                try loadCertificate()?.follow(keyring, at: Date())
            }
            try renewIfDue(log)
        }
        if isIssued { try await configuration.certificate?.reload(log) {} }
        for warning in configuration.certificateWarnings(at: .now) { log.warning("\(warning)") }
    }

    func run(_ log: Logger) async throws {
        var (nextAttempt, attempted) = (ContinuousClock.now, 0)
        while true {
            try await Task.sleep(for: Self.interval)
            if let cluster = configuration.cluster,
                // A file that is invalid stops the next start, which `check-config` reports.
                let saved = try? ClusterKeyring.load(from: cluster.secretPath)
            {
                needsRestart.store(saved != cluster.secret, ordering: .relaxed)
            }
            guard let served = configuration.certificate?.content,
                served.end != attempted || .now >= nextAttempt,
                IssuedCertificate.isDue(validity: (served.start, served.end), at: Date())
            else { continue }
            (nextAttempt, attempted) = (.now + Self.retryInterval, served.end)
            attempt(log) { try renewIfDue(log) }
        }
    }

    /// Records this peer's step in a rotation for the audit trail.
    func recordRotation(of peer: PeerID, in driver: any ReplicatedState, _ log: Logger) async throws
    {
        guard let keyring = configuration.cluster?.secret else { return }
        let rotation = RotationState(keyring)
        if try await driver.read({ $0.peer(peer)?.rotation }) == rotation { return }
        _ = try await driver.appendPersistently(.setRotation(peer, rotation), logger: log)
    }

    private func renewIfDue(_ log: Logger) throws {
        guard
            try loadCertificate()?.renewIfDue(keyring: configuration.cluster?.secret, at: Date())
                == true
        else { return }
        log.notice("renewed the API certificate")
    }

    private func loadCertificate() throws -> IssuedCertificate? {
        try IssuedCertificate(
            in: configuration.dataDirectory, configuredPath: configuration.certificatePath)
    }

    /// A full disk must not stop a daemon whose certificate is still valid.
    private func attempt(_ log: Logger, _ body: () throws -> Void) {
        do {
            try body()
        } catch {
            log.error("cannot renew the API certificate", metadata: ["error": "\(error)"])
        }
    }
}

extension RotationState {
    fileprivate init?(_ keyring: ClusterKeyring) {
        let current = keyring.current.fingerprint
        switch keyring.other {
        case nil: return nil
        case .next(let next): self.init(old: current, new: next.fingerprint, usesNew: false)
        case .previous(let old): self.init(old: old.fingerprint, new: current, usesNew: true)
        }
    }
}

import Multiformats
import PeerRuntime

/// The secrets that a peer trusts, and the name of their cluster (RFC 0041).
///
/// A peer presents one secret. During a rotation it trusts a second one too.
package struct ClusterKeyring: Equatable, Sendable {
    /// The secret that is trusted but not in use.
    package enum Other: Equatable, Sendable {
        case next(ClusterSecret)
        case previous(ClusterSecret)

        package var secret: ClusterSecret {
            switch self {
            case .next(let secret), .previous(let secret): secret
            }
        }
    }

    /// Names the cluster in etcd, on disks and in joins. It is the fingerprint of the first secret.
    package var fingerprint: String
    package private(set) var current: ClusterSecret
    package private(set) var other: Other?
    /// The S3 key of the standalone daemon that became this cluster (RFC 0056). It stands in for that
    /// of the first secret, and is dropped with that secret.
    private var inheritedS3Key: [UInt8]?

    package init(_ secret: ClusterSecret, inheritingS3KeyOf predecessor: ClusterSecret? = nil) {
        fingerprint = secret.fingerprint
        current = secret
        inheritedS3Key = predecessor?.s3Key
    }

    /// The secret in use comes first.
    package var trusted: [ClusterSecret] { [current] + (other.map { [$0.secret] } ?? []) }

    /// The `ClusterSecret.s3Key` that applies to each trusted secret.
    package var s3Keys: [[UInt8]] {
        trusted.map { $0.fingerprint == fingerprint ? inheritedS3Key ?? $0.s3Key : $0.s3Key }
    }

    /// See `ClusterInfo.s3Keys`.
    package var s3KeyFingerprints: [String: String] {
        zip(trusted, s3Keys).reduce(into: [:]) {
            $0[$1.0.fingerprint] = ClusterSecret(bytes: $1.1)?.fingerprint
        }
    }

    /// Refuses a join after which S3 clients would need different keys for this server, because
    /// only the first line of a secret file was copied.
    package func checkS3Keys(against member: ClusterInfo) throws(JoinError) {
        for (secret, key) in s3KeyFingerprints {
            if let other = member.s3Keys?[secret], other != key { throw .otherS3Key }
        }
    }

    // MARK: Rotation

    /// Trusts another secret too. Repeating a step changes nothing.
    package mutating func add(_ secret: ClusterSecret) throws(RotationError) {
        if trusted.contains(secret) { return }
        if let other { throw .rotationInProgress(other.secret.fingerprint) }
        other = .next(secret)
    }

    /// Presents a trusted secret. The one that was in use stays trusted.
    package mutating func use(_ secret: ClusterSecret) throws(RotationError) {
        switch other {
        case _ where secret == current: break
        case .next(secret): (current, other) = (secret, .previous(current))
        case .previous(secret): (current, other) = (secret, .next(current))
        default: throw .notAdded(secret.fingerprint)
        }
    }

    /// Forgets the secret that is not in use.
    package mutating func drop() {
        other = nil
        if current.fingerprint != fingerprint { inheritedS3Key = nil }
    }

    // MARK: The file

    /// The secret in use, followed by the lines `cluster NAME`, `s3 KEY` and `next SECRET` or
    /// `previous SECRET` where they apply. A new cluster has only the first line.
    package var text: String {
        var lines = [current.text]
        if fingerprint != current.fingerprint { lines.append("cluster \(fingerprint)") }
        if let inheritedS3Key { lines.append("s3 \(Hexadecimal.text(inheritedS3Key))") }
        if case .next(let secret) = other { lines.append("next \(secret.text)") }
        if case .previous(let secret) = other { lines.append("previous \(secret.text)") }
        return lines.map { $0 + "\n" }.joined()
    }

    /// Reads `text`, with any white space between its words.
    package init?(text: String) {
        var words = text.split(whereSeparator: \.isWhitespace).map(String.init)[...]
        guard let first = words.popFirst().flatMap(ClusterSecret.init(hexadecimal:)) else {
            return nil
        }
        self.init(first)
        while let key = words.popFirst() {
            guard let value = words.popFirst() else { return nil }
            switch (key, ClusterSecret(hexadecimal: value), other) {
            case ("cluster", _, _) where value.utf8.count == 16 && value.allSatisfy(\.isHexDigit):
                fingerprint = value.lowercased()
            case ("s3", let key?, _): inheritedS3Key = key.bytes
            case ("next", let secret?, nil): other = .next(secret)
            case ("previous", let secret?, nil): other = .previous(secret)
            default: return nil
            }
        }
    }
}

/// Why a step of a rotation does not apply. The cases carry fingerprints.
package enum RotationError: Error, Equatable, CustomStringConvertible {
    case rotationInProgress(String)
    case notAdded(String)

    package var description: String {
        switch self {
        case .rotationInProgress(let other):
            "this server already trusts a second secret (\(other)); finish or cancel that rotation "
                + "with `ingestd secret drop`, and then add this secret"
        case .notAdded(let secret):
            "this server does not trust the secret \(secret); check the file, and run "
                + "`ingestd secret add` with it on every server first"
        }
    }
}

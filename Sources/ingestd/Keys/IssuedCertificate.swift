import ArgumentParser
import Foundation
import IngestAPI
import PeerTransport
import PosixIO

/// The API certificate that `init --tls` has put into a data directory, with its key and CA file.
///
/// Every change is repeatable, so the next command or start completes an interrupted one.
struct IssuedCertificate {
    private typealias File = APICredentials.File

    /// Far enough ahead that `health` never has to warn about it.
    private static let renewalSeconds = 90 * 86_400
    private static let endMarker = "-----END CERTIFICATE-----"

    private let directory: String
    let certificate: APICertificate

    /// `nil` unless the daemon serves a certificate that ingestd has issued.
    ///
    /// - Parameter configuredPath: The value of `api.tls-certificate`.
    init?(in directory: String, configuredPath: String) throws {
        try Self.completeReplacement(in: directory)
        let path = File.certificate.path(in: directory)
        guard !configuredPath.isEmpty, try FileSystem.loadStatus(path) != nil,
            FileSystem.resolved(configuredPath) == FileSystem.resolved(path),
            // The daemon reports a file that is no certificate when it loads it.
            let certificate = try? APICertificate(pem: Self.load(path)),
            certificate.isIssuedByIngestd
        else { return nil }
        (self.directory, self.certificate) = (directory, certificate)
    }

    var authorityPath: String { File.authority.path(in: directory) }

    /// Whether it expires soon, or a clock that was ahead has issued it.
    static func isDue(validity: (start: Int, end: Int), at now: Date) -> Bool {
        let seconds = Int(now.timeIntervalSince1970)
        return seconds < validity.start || validity.end - seconds < renewalSeconds
    }

    /// Reissues a certificate that is due, with the same key, names and CA.
    ///
    /// - Returns: `false` if it is not due, or the CA's key is gone.
    func renewIfDue(keyring: ClusterKeyring?, at now: Date) throws -> Bool {
        guard Self.isDue(validity: certificate.validity, at: now),
            let issuer = try issuer(keyring: keyring)
        else { return false }
        let key = try Self.load(File.key.path(in: directory))
        let issued = try issuer.issue(for: certificate.hosts, keyPEM: key, now: now)
        try Self.save(issued.certificatePEM, as: .certificate, in: directory)
        return true
    }

    /// Reissues it with a new key.
    ///
    /// - Returns: Whether it has a new CA, because the key of the previous one is gone.
    func replace(for hosts: [String], keyring: ClusterKeyring?, at now: Date) throws -> Bool {
        if let issuer = try issuer(keyring: keyring) {
            try replace(for: hosts, by: issuer, at: now)
            return false
        }
        let secret = try keyring?.current ?? ownSecret() ?? .random()
        if keyring == nil { try Self.save(secret.text, as: .authoritySecret, in: directory) }
        try saveAuthorities(of: keyring?.trusted ?? [secret])
        try replace(for: hosts, by: APIAuthority(secret), at: now)
        return true
    }

    /// Moves a certificate of the cluster's CA to the secret in use, and lists the CAs of all trusted
    /// secrets in the CA file. A certificate of any other CA stays as it is.
    ///
    /// - Returns: Whether the certificate is one of the cluster's CA.
    @discardableResult
    func follow(_ keyring: ClusterKeyring, at now: Date) throws -> Bool {
        let authorities = try keyring.trusted.map(APIAuthority.init)
        guard let position = authorities.firstIndex(where: { $0.hasSigned(certificate) }) else {
            return false
        }
        try saveAuthorities(of: keyring.trusted)
        if position > 0 { try replace(for: certificate.hosts, by: authorities[0], at: now) }
        return true
    }

    /// A key and its certificate are two files, so both are saved together first.
    static func completeReplacement(in directory: String) throws {
        let path = replacementPath(in: directory)
        guard try FileSystem.loadStatus(path) != nil else { return }
        let parts = try load(path).components(separatedBy: "\n\n")
        guard parts.count == 2 else {
            throw ValidationError("\(path) is corrupt; delete it, and run ingestd tls renew")
        }
        try save(parts[0], as: .key, in: directory)
        try save(parts[1], as: .certificate, in: directory)
        try FileSystem.removeFile(path)
        try FileSystem.synchronizeDirectory(directory)
    }

    private func replace(for hosts: [String], by authority: APIAuthority, at now: Date) throws {
        let issued = try authority.issue(for: hosts, now: now)
        try FileSystem.savePrivateFile(
            issued.keyPEM + "\n\n" + issued.certificatePEM, as: Self.replacementPath(in: directory))
        try Self.completeReplacement(in: directory)
    }

    private func issuer(keyring: ClusterKeyring?) throws -> APIAuthority? {
        let secrets = try (keyring?.trusted ?? []) + (ownSecret().map { [$0] } ?? [])
        return try secrets.map(APIAuthority.init).first { $0.hasSigned(certificate) }
    }

    /// What a standalone daemon derives its CA from. Releases up to 0.5.0 discarded it.
    private func ownSecret() throws -> ClusterSecret? {
        let path = File.authoritySecret.path(in: directory)
        return try FileSystem.loadStatus(path) == nil
            ? nil : ClusterKeyring.load(from: path).current
    }

    /// Keeps the certificates of other issuers that an operator has added.
    private func saveAuthorities(of secrets: [ClusterSecret]) throws {
        let text = try FileSystem.loadStatus(authorityPath) == nil ? "" : Self.load(authorityPath)
        var (missing, kept, isChanged) = (try secrets.map(APIAuthority.init), [String](), false)
        for block in text.components(separatedBy: Self.endMarker).dropLast() {
            let pem = TextFile.trimmed(block + Self.endMarker)
            // A block that cannot be parsed is not one of ours.
            if let listed = try? APICertificate(pem: pem), listed.isIssuedByIngestd {
                guard let position = missing.firstIndex(where: { $0.hasSigned(listed) }) else {
                    isChanged = true
                    continue
                }
                missing.remove(at: position)
            }
            kept.append(pem)
        }
        try saveSeparately(secrets.count > 1 ? secrets : [])
        guard isChanged || !missing.isEmpty else { return }
        let all = try kept + missing.map { try $0.pem }
        try Self.save(all.joined(separator: "\n"), as: .authority, in: directory)
    }

    /// Java's keytool and `openssl rehash` read only one certificate from a file.
    private func saveSeparately(_ secrets: [ClusterSecret]) throws {
        var wanted = Dictionary(
            uniqueKeysWithValues: secrets.map { ("api-ca-\($0.fingerprint).crt", $0) })
        for name in try Directory(directory).loadNames().map({ String(decoding: $0, as: UTF8.self) }
        )
        where name.wholeMatch(of: /api-ca-[0-9a-f]{16}\.crt/) != nil {
            if wanted.removeValue(forKey: name) == nil {
                try FileSystem.removeFile("\(directory)/\(name)")
            }
        }
        for (name, secret) in wanted {
            try FileSystem.savePrivateFile(
                APIAuthority(secret).pem + "\n", as: "\(directory)/\(name)")
        }
    }

    private static func replacementPath(in directory: String) -> String { directory + "/api.next" }

    private static func load(_ path: String) throws -> String {
        try TextFile.decode(FileSystem.loadFile(path, byteLimit: 1 << 20), comments: .foundByParser)
    }

    private static func save(_ text: String, as file: File, in directory: String) throws {
        try FileSystem.savePrivateFile(text + "\n", as: file.path(in: directory))
    }
}

import Multiformats

/// The certificate authority of a cluster, which every peer makes for itself from the secret.
///
/// Signatures and serial numbers differ between peers. Name and key are equal, and a certificate
/// leads to its authority by these alone, so each peer's authority vouches for all peers.
struct ClusterAuthority {
    static let namePrefix = "ingestd cluster "

    let certificate: Certificate
    private let key: CertificateKey

    init(_ secret: ClusterSecret) throws {
        key = try Self.key(of: secret)
        certificate = try Certificate(
            commonName: Self.namePrefix + secret.fingerprint, key: key,
            validity: Self.validFrom...Self.validTo)
        let extensions = [
            ("basicConstraints", "critical,CA:TRUE,pathlen:0"),
            ("keyUsage", "critical,keyCertSign"), ("subjectKeyIdentifier", "hash"),
        ]
        for (name, value) in extensions {
            try certificate.addExtension(name, value, issuer: certificate)
        }
        try certificate.sign(as: certificate, with: key)
    }

    /// SubjectPublicKeyInfo in DER.
    var keyInfo: [UInt8] { get throws { try key.keyInfo } }

    /// The start of the year 2000, before any clock that is merely wrong.
    private static let validFrom = 946_684_800
    /// The last second of 9999, which stands for no end at all (RFC 5280, section 4.1.2.5).
    private static let validTo = 253_402_300_799

    /// The first number derived from the secret that is a private key of the curve. About one in
    /// four thousand million is none.
    private static func key(of secret: ClusterSecret) throws -> CertificateKey {
        var attempt = 0
        while true {
            let scalar = secret.derive("ingestd cluster authority 1 \(attempt)", byteCount: 32)
            if let key = try CertificateKey(scalar: scalar) { return key }
            attempt += 1
        }
    }
}

// MARK: - Certificates of peers

extension ClusterAuthority {
    /// A certificate for a peer's TLS key.
    ///
    /// It has the dates of the CA. Every peer can issue another, so a shorter life would protect
    /// nothing, and would depend on the clock at startup.
    ///
    /// - Parameter addresses: DNS names and IP addresses that the certificate holds for, besides the
    ///   peer's server name.
    func issue(
        to peer: PeerID, key subjectKey: CertificateKey, proof: PeerProof, addresses: [String]
    ) throws -> Certificate {
        try issue(
            subject: peer.description, names: [PeerCredentials.serverName(of: peer)] + addresses,
            key: subjectKey, proof: proof, validity: Self.validFrom...Self.validTo)
    }

    /// A server certificate that identifies no peer.
    func issue(
        toServer hosts: [String], key: CertificateKey, validity: ClosedRange<Int>
    ) throws -> Certificate {
        try issue(subject: "ingestd API", names: hosts, key: key, proof: nil, validity: validity)
    }

    private func issue(
        subject: String, names: [String], key subjectKey: CertificateKey,
        proof: PeerProof?, validity: ClosedRange<Int>
    ) throws -> Certificate {
        let issued = try Certificate(commonName: subject, key: subjectKey, validity: validity)
        let extensions = [
            ("basicConstraints", "critical,CA:FALSE"), ("keyUsage", "critical,digitalSignature"),
            ("extendedKeyUsage", proof == nil ? "serverAuth" : "serverAuth,clientAuth"),
            ("authorityKeyIdentifier", "keyid:always"),
        ]
        for (name, value) in extensions {
            try issued.addExtension(name, value, issuer: certificate)
        }
        try issued.addAlternativeNames(names)
        // Not critical, because etcd reads these certificates too and does not know libp2p.
        if let proof { try issued.addExtension(oid: PeerProof.oid, der: proof.der) }
        try issued.sign(as: certificate, with: key)
        return issued
    }
}

import struct Foundation.Date

/// The CA of the HTTP API's certificates.
///
/// It is derived from the cluster secret, so one CA file verifies every peer. It is separate from the
/// CA of peer and etcd traffic: an API key grants no access there.
package struct APIAuthority {
    /// Apple's verifier accepts at most 825 days, also under a private CA.
    private static let validDays = 825
    private static let day = 86_400

    private let authority: ClusterAuthority

    package init(_ secret: ClusterSecret) throws {
        authority = try ClusterAuthority(secret.subkey(for: "ingestd api authority 1"))
    }

    package var pem: String { get throws { try authority.certificate.pem } }

    /// Issues a certificate that is valid from a day ago, for clocks that are behind.
    ///
    /// - Parameters:
    ///   - hosts: The DNS names and IP addresses that clients connect to.
    ///   - keyPEM: The key to certify again. Default: a new one.
    package func issue(for hosts: [String], keyPEM: String? = nil, now: Date) throws -> (
        certificatePEM: String, keyPEM: String
    ) {
        let key = try keyPEM.map(CertificateKey.init(pem:)) ?? CertificateKey()
        let start = Int(now.timeIntervalSince1970) - Self.day
        let certificate = try authority.issue(
            toServer: hosts, key: key, validity: start...start + Self.validDays * Self.day - 1)
        return (try certificate.pem, try key.pem)
    }

    /// Whether this CA has signed a certificate. It has signed its own.
    package func hasSigned(_ certificate: APICertificate) -> Bool {
        certificate.parsed.isSigned(by: authority.certificate)
    }
}

/// A certificate of the HTTP API or of its CA, whoever has issued it.
package struct APICertificate {
    fileprivate let parsed: Certificate

    /// Reads the first certificate of a PEM text.
    package init(pem: String) throws { parsed = try Certificate(pem: pem) }

    package var hosts: [String] { parsed.alternativeNames }

    /// In seconds since 1970.
    package var validity: (start: Int, end: Int) { parsed.validity }

    /// Whether an `APIAuthority` of any secret has issued it.
    package var isIssuedByIngestd: Bool {
        parsed.issuerName?.hasPrefix(ClusterAuthority.namePrefix) == true
    }
}

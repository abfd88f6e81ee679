import struct Foundation.Date

/// A TLS server certificate for the HTTP API, valid for ten years.
///
/// Its CA is derived from the cluster secret, so one CA file verifies every peer. It is separate
/// from the CA of peer and etcd traffic: an API key grants no access there.
package struct APICertificate {
    package let authorityPEM: String
    package let certificatePEM: String
    package let keyPEM: String

    /// - Parameter hosts: The DNS names and IP addresses that clients connect to.
    package init(secret: ClusterSecret, hosts: [String], now: Date) throws {
        let authority = try ClusterAuthority(secret.subkey(for: "ingestd api authority 1"))
        let key = try CertificateKey()
        let certificate = try authority.issue(toServer: hosts, key: key, now: now)
        authorityPEM = try authority.certificate.pem
        certificatePEM = try certificate.pem
        keyPEM = try key.pem
    }
}

import Multiformats
import NIOSSL
import PeerRuntime

/// What a peer shows to others of its cluster: a fresh TLS key and a certificate for it.
///
/// The certificate says two things. Its signature, by an authority made from the cluster's secret,
/// says that the holder belongs to the cluster; TLS checks that. Its libp2p extension says which
/// peer the holder is, and the secret is not enough to forge it; `PeerID(provenBy:)` checks that.
package struct PeerCredentials: Sendable, CustomStringConvertible {
    package let peer: PeerID
    /// The CA of each trusted secret.
    package let authorityPEM: String
    package let certificatePEM: String
    /// The private key. Nobody else needs it, except an etcd that this process starts.
    package let keyPEM: String

    private let authorities: [NIOSSLCertificate]
    private let certificate: NIOSSLCertificate
    private let key: NIOSSLPrivateKey

    /// Makes a new key and a certificate for it.
    ///
    /// - Parameters:
    ///   - addresses: DNS names and IP addresses under which programs that know nothing of peers
    ///     reach this one.
    ///   - other: A secret whose peers are accepted too, during a rotation.
    package init(
        secret: ClusterSecret, alsoTrusting other: ClusterSecret? = nil, identity: PeerIdentity,
        addresses: [String] = []
    ) throws {
        try self.init(
            secret: secret, alsoTrusting: other, peer: identity.peer, addresses: addresses
        ) {
            PeerProof(identity, over: $0)
        }
    }

    /// - Parameter makeProof: The proof to put into the certificate, given the DER of its key.
    init(
        secret: ClusterSecret, alsoTrusting other: ClusterSecret? = nil, peer: PeerID,
        addresses: [String] = [], makeProof: (_ keyInfo: [UInt8]) throws -> PeerProof
    ) throws {
        let authority = try ClusterAuthority(secret)
        let key = try CertificateKey()
        let certificate = try authority.issue(
            to: peer, key: key, proof: makeProof(key.keyInfo), addresses: addresses)
        self.peer = peer
        let authorities = try [authority] + (other.map { [try ClusterAuthority($0)] } ?? [])
        authorityPEM = try authorities.map { try $0.certificate.pem }.joined(separator: "\n")
        certificatePEM = try certificate.pem
        keyPEM = try key.pem
        self.authorities = try NIOSSLCertificate.fromPEMBytes(Array(authorityPEM.utf8))
        self.certificate = try NIOSSLCertificate(bytes: Array(certificatePEM.utf8), format: .pem)
        self.key = try NIOSSLPrivateKey(bytes: Array(keyPEM.utf8), format: .pem)
    }

    /// Without the private key, which would end up in logs.
    package var description: String { "credentials of \(peer)" }

    /// Takes clients with a certificate of the cluster and nobody else.
    ///
    /// A client has no name to check: which peer it is, `PeerID(provenBy:)` says.
    package var serverConfiguration: TLSConfiguration {
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: [.certificate(certificate)], privateKey: .privateKey(key))
        configuration.certificateVerification = .noHostnameVerification
        // A client with an idle connection does not read and so never answers the farewell.
        configuration.shutdownTimeout = .milliseconds(200)
        restrict(&configuration)
        return configuration
    }

    /// Takes a server that the cluster's certificate gives the name asked for.
    package var clientConfiguration: TLSConfiguration {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.certificateChain = [.certificate(certificate)]
        configuration.privateKey = .privateKey(key)
        configuration.certificateVerification = .fullVerification
        restrict(&configuration)
        return configuration
    }

    private func restrict(_ configuration: inout TLSConfiguration) {
        configuration.minimumTLSVersion = .tlsv13
        configuration.maximumTLSVersion = .tlsv13
        configuration.trustRoots = .certificates(authorities)
    }

    /// The DNS name in a peer's certificate, for clients to ask for; no name server knows it.
    ///
    /// Its first label is the peer ID as a CID in base 36: 62 characters, where DNS allows 63 and
    /// tells no upper from lower case, as base 58 would need.
    package static func serverName(of peer: PeerID) -> String {
        let multihashHead = 2  // the CID brings its own
        let cid = Array(peer.bytes[multihashHead...]).withUnsafeBytes {
            CID.identity(codec: .libp2pKey, data: $0)
        }
        return cid.bytes.withUnsafeBytes { Multibase.base36.encode($0) } + ".peer.ingestd.internal"
    }
}

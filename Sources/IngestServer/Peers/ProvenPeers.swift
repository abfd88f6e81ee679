import IngestAPI
import Multiformats
import NIOCore
import NIOSSL
import PeerTransport
import Synchronization

/// Whom certificates prove. A peer shows the same one on all its connections, and a proof takes two
/// signatures to check, so it is not checked again for each request.
final class ProvenPeers: Sendable {
    /// Certificates remembered; each process of a peer has one.
    private static let limit = 1024

    private let peers = Mutex<[[UInt8]: PeerID]>([:])
    /// Open connections. An entry retains its channel, so that the identifier is not reused.
    private let connections = Mutex<[ObjectIdentifier: (peer: PeerID, channel: any Channel)]>([:])

    /// The peer at the other end of a connection. TLS 1.3 cannot change the certificate later.
    func peer(on channel: any Channel) async throws -> PeerID {
        let key = ObjectIdentifier(channel)
        if let known = connections.withLock({ $0[key]?.peer }) { return known }
        guard let certificate = try await channel.nioSSL_peerCertificate().get() else {
            throw Problem(.forbidden, "a peer certificate of this cluster is required")
        }
        let caller = try peer(provenBy: certificate.toDERBytes())
        connections.withLock { $0[key] = (caller, channel) }
        channel.closeFuture.whenComplete { _ in self.connections.withLock { $0[key] = nil } }
        return caller
    }

    /// - Parameter certificate: In DER; TLS has checked that it is of the cluster and valid.
    func peer(provenBy certificate: [UInt8]) throws(PeerCertificateError) -> PeerID {
        if let known = peers.withLock({ $0[certificate] }) { return known }
        let peer = try PeerID(provenBy: certificate)
        peers.withLock { peers in
            if peers.count >= Self.limit { peers = [:] }
            peers[certificate] = peer
        }
        return peer
    }
}

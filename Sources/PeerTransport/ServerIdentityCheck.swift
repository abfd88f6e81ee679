import Multiformats
import NIOCore
import NIOSSL

/// Verifies that a new connection leads to the intended peer.
///
/// Host name verification is not enough: it also accepts a certificate that lists the IP address of
/// the connection, and a peer that replaces another often has the same address.
enum ServerIdentityCheck {
    struct Mismatch: Error, CustomStringConvertible {
        let found: PeerID

        var description: String { "its address now belongs to server \(found)" }
    }

    /// Throws unless the server's certificate proves `peer`. Call it on the event loop.
    static func expect(_ peer: PeerID, on pipeline: ChannelPipeline) throws {
        guard let certificate = try pipeline.syncOperations.nioSSL_peerCertificate() else {
            throw PeerCertificateError.noProof
        }
        let found = try PeerID(provenBy: certificate.toDERBytes())
        guard found == peer else { throw Mismatch(found: found) }
    }
}

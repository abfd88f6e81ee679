import CLibcrypto
import Multiformats
import PeerRuntime

/// Why a certificate proves no peer.
package enum PeerCertificateError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The bytes are no certificate, or one with a kind of key we cannot read.
    case malformed(finding: String)
    /// The certificate has no libp2p extension.
    case noProof
    case malformedProof(finding: String)
    /// The extension holds a key of another kind than Ed25519.
    case unsupportedKey
    /// The extension was not made by that peer for the certificate's own key.
    case wrongSignature(of: PeerID)

    package var description: String {
        switch self {
        case .malformed(let finding):
            """
            cannot parse the remote certificate (\(finding)); check that the address is a server's \
            cluster port
            """
        case .noProof:
            """
            the remote certificate contains no peer ID; check that the address is a server's \
            cluster port
            """
        case .malformedProof(let finding):
            """
            the peer key in the remote certificate is malformed (\(finding)); restart that server \
            to generate a new certificate
            """
        case .unsupportedKey:
            """
            the peer key in the remote certificate is not an Ed25519 key; create an identity for \
            that server with ingestd init
            """
        case .wrongSignature(let peer):
            """
            the remote certificate claims to be server \(peer) but lacks that server's signature; \
            the cluster secret may be compromised and should be replaced
            """
        }
    }
}

extension PeerID {
    /// The peer that a certificate proves: its libp2p extension is well-formed, and signed over the
    /// certificate's own key by that peer's identity.
    ///
    /// Who signed the certificate and until when it holds is not looked at: the handshake did that.
    /// Since all peers have the authority's key, each could put any server name into a certificate,
    /// so a client must compare this peer with the one it wants to reach.
    package init(provenBy certificateDER: [UInt8]) throws(PeerCertificateError) {
        let certificate: Certificate
        let keyInfo: [UInt8]
        do {
            certificate = try Certificate(der: certificateDER)
            keyInfo = try certificate.keyInfo
        } catch {
            throw .malformed(finding: "\(error)")
        }
        guard let found = certificate.extensionValue(oid: PeerProof.oid) else { throw .noProof }
        let proof: PeerProof
        do {
            proof = try PeerProof(der: found)
        } catch {
            throw .malformedProof(finding: "\(error)")
        }
        self = try proof.signer(of: keyInfo)
    }
}

/// A peer's signature over the key of a certificate: `SignedKey` of libp2p's TLS specification,
/// section "libp2p Public Key Extension".
struct PeerProof: Equatable, Sendable {
    /// Assigned to libp2p.
    static let oid = "1.3.6.1.4.1.53594.1.1"

    /// The identity's public key in its Protocol Buffers frame.
    private let publicKey: [UInt8]
    private let signature: [UInt8]

    /// Multihash identity of 36 bytes: with it, a framed key is the bytes of a peer ID.
    private static let multihashPrefix: [UInt8] = [0x00, 0x24]

    /// Signs the key of a certificate.
    ///
    /// - Parameter keyInfo: The certificate's SubjectPublicKeyInfo in DER.
    init(_ identity: PeerIdentity, over keyInfo: [UInt8]) {
        publicKey = Array(identity.peer.bytes[Self.multihashPrefix.count...])
        signature = identity.sign(bytes: Self.message(keyInfo))
    }

    /// The peer that made this proof for the key of a certificate.
    func signer(of keyInfo: [UInt8]) throws(PeerCertificateError) -> PeerID {
        let peer: PeerID
        do {
            peer = try PeerID(bytes: Self.multihashPrefix + publicKey)
        } catch {
            throw .unsupportedKey
        }
        guard peer.signed(bytes: Self.message(keyInfo), signature: signature) else {
            throw .wrongSignature(of: peer)
        }
        return peer
    }

    private static func message(_ keyInfo: [UInt8]) -> [UInt8] {
        Array("libp2p-tls-handshake:".utf8) + keyInfo
    }
}

/// In DER, a proof is a sequence of two octet strings.
extension PeerProof {
    init(der: [UInt8]) throws(LibcryptoError) {
        let sequence = try Libcrypto.decode(der) { d2i_ASN1_SEQUENCE_ANY(nil, $0, $1) }
        defer { OPENSSL_sk_free(sequence) }
        var strings: [[UInt8]?] = []
        while let item = OPENSSL_sk_shift(sequence)?.assumingMemoryBound(to: ASN1_TYPE.self) {
            defer { ASN1_TYPE_free(item) }
            let isString = ASN1_TYPE_get(item) == V_ASN1_OCTET_STRING
            strings.append(isString ? Libcrypto.bytes(of: item.pointee.value.octet_string) : nil)
        }
        guard strings.count == 2, let publicKey = strings[0], let signature = strings[1] else {
            throw LibcryptoError(description: "it is not a sequence of two octet strings")
        }
        (self.publicKey, self.signature) = (publicKey, signature)
    }

    /// With an Ed25519 key, every length is below 128 and takes one byte.
    var der: [UInt8] {
        func element(_ tag: UInt8, _ content: [UInt8]) -> [UInt8] {
            precondition(content.count < 128, "only proofs with an Ed25519 key are encoded")
            return [tag, UInt8(content.count)] + content
        }
        return element(0x30, element(0x04, publicKey) + element(0x04, signature))
    }
}

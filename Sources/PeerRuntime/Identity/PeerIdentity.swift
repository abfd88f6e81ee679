import Foundation
import Multiformats

/// This peer's Ed25519 key and the peer ID made of it.
///
/// The file is `identity.json` as ipfs-cluster writes it: the peer ID, and the key in libp2p's
/// Protocol Buffers frame as base64. Whoever reads it can act as this peer, so its mode is 0600.
package struct PeerIdentity: Sendable {
    package static let fileName = "identity.json"

    package let peer: PeerID
    private let key: Ed25519Key

    private init(seed: [UInt8]) {
        key = Ed25519Key(seed: seed)
        do {
            peer = try PeerID(publicKey: key.publicKey)
        } catch {
            preconditionFailure("an Ed25519 public key has 32 bytes: \(error)")
        }
    }

    /// An identity that is nowhere on disk, from the system's random numbers.
    package init() {
        self.init(seed: (0..<32).map { _ in UInt8.random(in: .min ... .max) })
    }

    /// The seed, 32 bytes: for certificates that are bound to this identity.
    package var seed: [UInt8] { key.seed }
}

// MARK: - Signing

extension PeerIdentity {
    /// Signs a message for one purpose: 64 bytes.
    package func sign(_ message: [UInt8], for purpose: SignaturePurpose) throws -> [UInt8] {
        sign(bytes: purpose.signed(message))
    }

    /// Signs exactly these bytes, whose protocol has its own prefix.
    package func sign(bytes: [UInt8]) -> [UInt8] { key.signature(for: bytes) }
}

// MARK: - The file

extension PeerIdentity {
    private struct Document: Codable {
        var id: String
        var privateKey: String

        enum CodingKeys: String, CodingKey {
            case id
            case privateKey = "private_key"
        }
    }

    /// Key type Ed25519 and 64 bytes of seed and public key (libp2p peer ID specification).
    private static let frame: [UInt8] = [0x08, 0x01, 0x12, 0x40]

    /// Reads the identity of a data directory.
    package static func load(from directory: String) throws(IdentityError) -> PeerIdentity {
        let file = IdentityFile(directory: directory, name: fileName)
        let path = file.path
        let bytes = try file.load(isSecret: true)
        let document: Document
        do {
            document = try JSONDecoder().decode(Document.self, from: Data(bytes))
        } catch {
            throw .malformed(path: path, finding: "invalid identity JSON")
        }
        let framed = Data(base64Encoded: document.privateKey).map(Array.init) ?? []
        guard framed.count == 68, framed.starts(with: frame) else {
            throw .malformed(path: path, finding: "the private key is not a libp2p Ed25519 key")
        }
        let identity = PeerIdentity(seed: Array(framed[4..<36]))
        guard Array(framed[36...]) == identity.peer.publicKey else {
            throw .malformed(path: path, finding: "the public key does not match the private key")
        }
        guard document.id == identity.peer.description else {
            throw .keyDiffers(
                path: path, named: document.id, found: identity.peer.description)
        }
        return identity
    }

    /// Writes this identity into a data directory that has none, and syncs it.
    package func save(to directory: String) throws(IdentityError) {
        let framed = Data(Self.frame + seed + peer.publicKey).base64EncodedString()
        // Written by hand: the order of keys is part of the format.
        let text = """
            {
              "id": "\(peer)",
              "private_key": "\(framed)"
            }

            """
        try IdentityFile(directory: directory, name: Self.fileName)
            .create(Array(text.utf8), permissions: 0o600)
    }
}

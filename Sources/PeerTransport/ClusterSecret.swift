import Multiformats
import PeerRuntime

/// The 32 bytes that all peers of a cluster share. Whoever has them can pass as one of its peers.
///
/// Only `text` gives them away; messages and logs name the cluster by its fingerprint.
package struct ClusterSecret: Equatable, Sendable, CustomStringConvertible {
    package static let byteCount = 32

    let bytes: [UInt8]

    /// A new secret, from the system's random numbers.
    package static func random() -> ClusterSecret {
        ClusterSecret(unchecked: (0..<byteCount).map { _ in UInt8.random(in: .min ... .max) })
    }

    private init(unchecked bytes: [UInt8]) {
        self.bytes = bytes
    }

    /// `nil` unless there are 32 bytes.
    package init?(bytes: [UInt8]) {
        guard bytes.count == Self.byteCount else { return nil }
        self.init(unchecked: bytes)
    }

    /// Reads 64 hexadecimal digits, in upper or lower case.
    package init?(hexadecimal text: String) {
        guard text.utf8.count == 2 * Self.byteCount else { return nil }
        // A text that is no number has no bytes; where it breaks is nothing to print of a secret.
        guard let bytes = try? Multibase.decode("f" + text) else { return nil }
        self.init(bytes: bytes)
    }

    /// 64 lower-case hexadecimal digits.
    package var text: String { Self.hexadecimal(bytes) }

    /// Names the secret in messages and certificates, and tells nothing of it: 16 hexadecimal
    /// digits. That of a cluster's first secret also names the cluster.
    package var fingerprint: String {
        Self.hexadecimal(derive("ingestd cluster name 1", byteCount: 8))
    }

    package var description: String { "secret of cluster \(fingerprint)" }

    /// Bytes made from the secret for one purpose, equal on all peers (HKDF-SHA256, RFC 5869,
    /// without salt).
    func derive(_ purpose: String, byteCount: Int) -> [UInt8] {
        Libcrypto.deriveKey(from: bytes, info: Array(purpose.utf8), byteCount: byteCount)
    }

    /// An independent secret for one purpose, equal on all peers.
    func subkey(for purpose: String) -> ClusterSecret {
        ClusterSecret(unchecked: derive(purpose, byteCount: Self.byteCount))
    }

    private static func hexadecimal(_ bytes: [UInt8]) -> String {
        String(bytes.withUnsafeBytes { Multibase.base16.encode($0) }.dropFirst())
    }
}

// MARK: - The file

extension ClusterKeyring {
    /// Reads a secret's file: 64 hexadecimal digits, and what a rotation has added.
    ///
    /// - Parameter decode: Turns the file into text without surrounding whitespace.
    /// - Throws: `readableByOthers` unless the owner alone can read the file.
    package static func load(from path: String, decode: ([UInt8]) throws -> String)
        throws(IdentityError) -> ClusterKeyring
    {
        let file = IdentityFile(path: path)
        let contents = try file.load(isSecret: true)
        let digits: String
        do {
            digits = try decode(contents)
        } catch {
            throw .malformed(path: file.path, finding: "\(error)")
        }
        guard let secret = ClusterKeyring(text: digits) else {
            throw .malformed(path: file.path, finding: "not 64 hexadecimal digits")
        }
        return secret
    }
}

extension IdentityFile {
    fileprivate init(path: String) {
        guard let slash = path.lastIndex(of: "/") else {
            self.init(directory: ".", name: path)
            return
        }
        self.init(
            directory: String(path[..<slash]), name: String(path[path.index(after: slash)...]))
    }
}

import Multiformats

/// An access key and its secret.
package struct KeyPair: Equatable, Sendable {
    private static let prefix = "INGESTD"

    package let accessKey: String
    package let secret: String

    package init(accessKey: String, secret: String) {
        self.accessKey = accessKey
        self.secret = secret
    }

    /// The pair of a token (RFC 0026).
    package init(tokenID: String, tokenDigest: [UInt8], clusterKey: [UInt8]) {
        accessKey = Self.prefix + tokenID.uppercased()
        secret = Hexadecimal.text(Digest.authenticate(tokenDigest, key: clusterKey).prefix(20))
    }

    /// `nil` if the access key is not derived from a token.
    package static func tokenID(ofAccessKey key: String) -> String? {
        key.hasPrefix(prefix) ? key.dropFirst(prefix.count).lowercased() : nil
    }
}

/// A header field with which a sender describes its content.
package struct DeclaredField: Equatable, Sendable, Codable {
    /// As it was sent.
    package let name: String
    package let value: String

    package init(name: String, value: String) {
        self.name = name
        self.value = value
    }

    /// `nil` unless the field of a part declares a checksum or a range.
    init?(inPart name: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) {
        let text = String(decoding: name, as: UTF8.self)
        guard Self.isChecksum(text) || name.equalsIgnoringCase("content-range") else { return nil }
        self.init(name: text, value: String(decoding: value, as: UTF8.self))
    }

    package static let checksumNames = [
        "Content-Digest", "Repr-Digest", "Digest", "Content-MD5", "X-Checksum*",
    ]

    package static func isChecksum(_ name: String) -> Bool { matches(name, anyOf: checksumNames) }

    /// - Parameter patterns: Names, in which a final `*` stands for any ending.
    package static func matches(_ name: String, anyOf patterns: [String]) -> Bool {
        let name = name.lowercased()
        return patterns.contains { pattern in
            let pattern = pattern.lowercased()
            return pattern.hasSuffix("*") ? name.hasPrefix(pattern.dropLast()) : name == pattern
        }
    }
}

/// Compares the content of one part with the fields in its header.
package protocol PartVerifier {
    func append(_ bytes: UnsafeRawBufferPointer)
    func verify() throws
}

/// Throws for a field that cannot be verified.
package typealias PartVerifierFactory = @Sendable ([DeclaredField]) throws -> any PartVerifier

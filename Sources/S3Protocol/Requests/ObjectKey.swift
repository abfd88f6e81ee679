/// A key as a path in a dataset.
package struct ObjectKey: Equatable, Sendable {
    package static let slash = UInt8(ascii: "/")

    package let components: [[UInt8]]
    /// The key ends in a slash.
    package let isDirectory: Bool

    /// - Throws: `InvalidArgument` for a key that a directory tree cannot hold.
    package init(_ key: [UInt8]) throws(S3Error) {
        isDirectory = key.last == Self.slash
        components = key.dropLast(isDirectory ? 1 : 0)
            .split(separator: Self.slash, omittingEmptySubsequences: false).map(Array.init)
        guard components.allSatisfy(Self.isValid) else {
            throw S3Error(
                .invalidArgument,
                "the key '\(key.prefix(200).lossyText)' is not a file path: it has an empty "
                    + "component, '.', '..' or a NUL byte")
        }
    }

    package static func isValid(component: [UInt8]) -> Bool {
        !component.isEmpty && component != [46] && component != [46, 46] && !component.contains(0)
            && !component.contains(slash)
    }
}

package enum BucketName {
    /// Amazon's rule: 3 to 63 lower-case letters, digits, dots and hyphens, and no IP address.
    package static func isValid(_ name: String) -> Bool {
        func isAlphanumeric(_ byte: UInt8?) -> Bool {
            byte.map { $0 &- 97 < 26 || $0 &- 48 < 10 } ?? false
        }
        let labels = name.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        return (3...63).contains(name.utf8.count)
            && labels.allSatisfy { label in
                isAlphanumeric(label.first) && isAlphanumeric(label.last)
                    && label.allSatisfy { isAlphanumeric($0) || $0 == UInt8(ascii: "-") }
            }
            && !(labels.count == 4 && labels.allSatisfy { $0.lossyText.naturalNumber != nil })
    }

    /// The ways to read `NAME--VERSION`, longest name first. Names and tags may contain `--`.
    package static func versionReadings(of bucket: String) -> [(name: String, version: String)] {
        let (bytes, hyphen) = (Array(bucket.utf8), UInt8(ascii: "-"))
        return bytes.indices.dropFirst().dropLast(2).reversed()
            .filter { bytes[$0] == hyphen && bytes[$0 + 1] == hyphen }
            .map { (bytes[..<$0].lossyText, bytes[($0 + 2)...].lossyText) }
    }
}

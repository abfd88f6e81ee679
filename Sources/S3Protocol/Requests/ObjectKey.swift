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
        halves(of: bucket, around: "--")
    }

    /// The ways to read `NAME_draft_JOB`. CreateBucket makes no name with an underscore.
    package static func draftReadings(of bucket: String) -> [(name: String, draft: String)] {
        halves(of: bucket, around: "_draft_")
    }

    /// Above the longest dataset name with a separator and a tag.
    private static let readingByteLimit = 1300

    /// Each reading copies the name, so one that is too long for any dataset has none.
    private static func halves(of bucket: String, around separator: String) -> [(String, String)] {
        guard bucket.utf8.count <= readingByteLimit else { return [] }
        let (bytes, count) = (Array(bucket.utf8), separator.utf8.count)
        return bytes.indices.dropFirst().dropLast(count).reversed()
            .filter { bytes[$0...].starts(with: separator.utf8) }
            .map { (bytes[..<$0].lossyText, bytes[($0 + count)...].lossyText) }
    }
}

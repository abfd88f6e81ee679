import Multiformats

/// `If-Match` and `If-None-Match` on the file that an upload replaces (RFC 9110, section 13.1).
///
/// The entity tag of a file is its CID in quotes.
package struct EntryCondition: Equatable, Sendable {
    package struct Failure: CodedError, Equatable {
        package let errorCode: ErrorCode
        package let description: String
    }

    /// Each is `*`, or a tag with its quotes.
    private let required: [String]?
    private let excluded: [String]?

    /// `nil` without either header.
    ///
    /// - Throws: For a value that is no list of tags, which could never match.
    package init?(ifMatch: String?, ifNoneMatch: String?) throws(Failure) {
        guard ifMatch != nil || ifNoneMatch != nil else { return nil }
        required = try Self.tags(in: ifMatch, of: "If-Match")
        excluded = try Self.tags(in: ifNoneMatch, of: "If-None-Match")
    }

    /// - Parameter find: Returns the CID of the existing file, if there is one.
    package func check(_ find: () async throws -> CID?) async throws {
        let tag = try await find().map { "\"\($0)\"" }
        func matches(_ tags: [String]) -> Bool {
            tag.map { tags.contains("*") || tags.contains($0) } ?? false
        }
        let header: String
        if let required, !matches(required) {
            header = "If-Match"
        } else if let excluded, matches(excluded) {
            header = "If-None-Match"
        } else {
            return
        }
        let found = tag.map { "exists with the ETag \($0)" } ?? "does not exist"
        throw Failure(
            errorCode: .preconditionFailed,
            description: "the file \(found), so the condition \(header) is false and nothing was "
                + "stored; read the file again, or omit the header to replace it")
    }

    private static func tags(in value: String?, of header: String) throws(Failure) -> [String]? {
        guard let value else { return nil }
        // A proxy that compresses marks a tag as weak, but a CID still identifies the exact bytes.
        let tags = value.split { ", \t".contains($0) }.map {
            String($0.hasPrefix("W/") ? $0.dropFirst(2) : $0)
        }
        let areValid = tags.allSatisfy {
            $0 == "*" || $0.count > 1 && $0.hasPrefix("\"") && $0.hasSuffix("\"")
        }
        guard areValid, !tags.isEmpty else {
            throw Failure(
                errorCode: .badRequest,
                description: "\(header) must be * or the ETag of a GET, including its quotes")
        }
        return tags
    }
}

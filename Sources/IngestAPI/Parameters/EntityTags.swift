/// The value of an `If-Match` or `If-None-Match` header (RFC 9110, section 13.1).
package struct EntityTags: Equatable, Sendable {
    /// Each is `*`, or a tag with its quotes.
    private let tags: [String]

    /// `nil` without a value.
    ///
    /// - Throws: For a value that is no list of tags, which could never match.
    package init?(_ value: String?, of header: String) throws(EntryCondition.Failure) {
        guard let value else { return nil }
        // A proxy that compresses marks a tag as weak, but it still identifies the exact content.
        tags = value.split { ", \t".contains($0) }.map {
            String($0.hasPrefix("W/") ? $0.dropFirst(2) : $0)
        }
        let areValid = tags.allSatisfy {
            $0 == "*" || $0.count > 1 && $0.hasPrefix("\"") && $0.hasSuffix("\"")
        }
        guard areValid, !tags.isEmpty else {
            throw EntryCondition.Failure(
                errorCode: .badRequest,
                description: "\(header) must be * or a list of ETags, including their quotes")
        }
    }

    /// Whether anything that exists matches.
    package var isAny: Bool { tags.contains("*") }

    /// Whether the list names this tag itself.
    ///
    /// - Parameter tag: With its quotes.
    package func lists(_ tag: String) -> Bool { tags.contains(tag) }

    package func listsTag(beginningWith prefix: String) -> Bool {
        tags.contains { $0.hasPrefix(prefix) }
    }
}

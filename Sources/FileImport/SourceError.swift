/// The source of an import is missing, unreadable or of an unsupported kind.
package struct SourceError: Error, CustomStringConvertible {
    package let description: String
    /// The first of several failures that `description` only counts.
    package let firstFailure: String?

    package init(_ description: String, firstFailure: String? = nil) {
        self.description = description
        self.firstFailure = firstFailure
    }
}

/// The response of `GET /bases/{base}`: the version that an upload with this base would reuse.
package struct BaseDocument: Codable, Equatable, Sendable {
    /// The most keys in one `POST /bases/{base}/lookup`.
    package static let lookupLimit = 4096

    package var root: String
    /// Whether all blocks of the base, and everything they link to, are reusable.
    package var complete: Bool

    package init(root: String, complete: Bool) {
        self.root = root
        self.complete = complete
    }
}

import IngestAPI
import Multiformats

/// Turns references into roots. The daemon parses them.
extension ServiceClient {
    /// The CID that `text` spells, without a request, or else the root of the version that it names.
    package func resolveRoot(_ text: String, owner: String?) async throws -> CID {
        // Text that is not a CID is a name.
        if let cid = try? CID(text) { return cid }
        return try CID(try await resolve(try Self.nonEmpty(root: text), owner: owner).root)
    }

    /// Splits a reference with an optional path into its root and that path.
    package func resolvePath(_ text: String, owner: String?) async throws -> ResolutionDocument {
        try await resolve(text, owner: owner, allowingPath: true)
    }
}

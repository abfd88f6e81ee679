import IngestAPI
import Multiformats

/// Turns references into roots. The daemon parses them; the fallbacks are for release 0.2.0.
extension ServiceClient {
    /// The CID that `text` spells, without a request, or else the root of the version that it names.
    package func resolveRoot(_ text: String, owner: String?) async throws -> CID {
        // Text that is not a CID is a name.
        if let cid = try? CID(text) { return cid }
        do {
            return try CID(try await resolve(try Self.nonEmpty(root: text), owner: owner).root)
        } catch let error as ClientError where error.errorCode == .pathUnknown {
            return try CID(try await allocation(text, owner: owner).cid)
        }
    }

    /// Splits a reference with an optional path into its root and that path.
    package func resolvePath(_ text: String, owner: String?) async throws -> ResolutionDocument {
        do {
            return try await resolve(text, owner: owner, allowingPath: true)
        } catch let error as ClientError where error.errorCode == .pathUnknown {
            return try await resolveShortestName(in: text, owner: owner)
        }
    }

    private func resolveShortestName(in text: String, owner: String?) async throws
        -> ResolutionDocument
    {
        var firstFailure: ErrorDocument?
        for part in text.utf8.split(separator: UInt8(ascii: "/")) {
            let name = String(decoding: text.utf8[..<part.endIndex], as: UTF8.self)
            guard name.utf8.count <= PinParameters.maximumNameByteCount else { break }
            do {
                var found = ResolutionDocument(root: try await allocation(name, owner: owner).cid)
                found.name = name
                found.path = String(
                    decoding: text.utf8[part.endIndex...].dropFirst(), as: UTF8.self)
                return found
            } catch ClientError.refused(let document) where [400, 404].contains(document.status) {
                firstFailure = firstFailure ?? document
            }
        }
        throw ClientError.refused(
            firstFailure ?? ErrorDocument(.badCID, "the root is not a CID or a dataset name"))
    }
}

import IngestAPI
import IngestClient
import Multiformats

/// Warns about a dataset that commands such as `get` find only as `NAME@latest`.
enum NameWarning {
    static func show(for name: String, owner: String? = nil, _ client: ServiceClient) async {
        let text = await message(for: name) { try await client.resolvePath($0, owner: owner) }
        if let text { Console.shared.warn(text) }
    }

    /// Reads the name as `get` would, instead of repeating the rules for references.
    static func message(
        for name: String, resolve: (String) async throws -> ResolutionDocument
    ) async -> String? {
        // Text that is not a CID is a name.
        guard name.utf8.contains(UInt8(ascii: "/")) || (try? CID(name)) != nil else { return nil }
        var found: ResolutionDocument?
        do {
            _ = try await ContentPath(RawArgument(argument: name)) {
                let document = try await resolve($0)
                found = document
                return document
            }
            if found?.name == name { return nil }
        } catch let error as ClientError where error.errorCode != .ambiguousReference {
            // The service has not said what the name means, so there is nothing to warn about.
            return nil
        } catch {
            // The name is ambiguous or means nothing, which the warning explains.
        }
        return "'\(name)' can also be read as a CID or a path; refer to this dataset as "
            + "'\(name)@latest', or rename it with ingest-cli dataset rename"
    }
}

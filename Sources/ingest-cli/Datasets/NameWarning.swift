import IngestAPI
import IngestClient
import Multiformats
import S3Protocol

/// Warns about a dataset that commands such as `get` find only as `NAME@latest`, and about one
/// whose name hides a version of another. For an upload or an edit, the daemon does.
enum NameWarning {
    static func show(for name: String, owner: String? = nil, _ client: ServiceClient) async {
        let text = await message(for: name) { try await client.resolvePath($0, owner: owner) }
        if let text { Console.shared.warn(text) }
        let hidden = await hiddenVersionMessage(for: name) { await entry($0, owner: owner, client) }
        if let hidden { Console.shared.warn(hidden) }
    }

    /// Warns if a dataset already has the name that would select a new tag.
    static func show(forTag tag: String, of version: CatalogVersion, _ client: ServiceClient) async
    {
        let (base, owner) = (version.pin.name, version.pin.owner ?? "none")
        for kind in [HiddenName.Kind.reference, .versionBucket] {
            let hidden = HiddenName(kind, base: base, suffix: tag)
            guard await entry(hidden.name, owner: owner, client) != nil else { continue }
            Console.shared.warn(hidden.warning)
        }
    }

    /// - Parameter entry: Finds the dataset with exactly this name.
    static func hiddenVersionMessage(for name: String, entry: (String) async -> CatalogEntry?) async
        -> String?
    {
        for reading in HiddenName.readings(of: name) {
            guard let found = await entry(reading.base) else { continue }
            if reading.applies(tags: found.tags) { return reading.warning }
        }
        return nil
    }

    private static func entry(_ name: String, owner: String?, _ client: ServiceClient) async
        -> CatalogEntry?
    {
        // Usually there is no such dataset, and no other failure may fail the finished command.
        try? await client.catalogEntry(DatasetAddress(name, owner: owner))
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
        return HiddenName.warning(forAmbiguous: name)
    }
}

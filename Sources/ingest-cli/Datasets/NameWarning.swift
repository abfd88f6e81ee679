import IngestAPI
import IngestClient
import Multiformats
import S3Protocol

/// Warns about a dataset that commands such as `get` find only as `NAME@latest`, and about one
/// whose name hides a version of another.
enum NameWarning {
    static func show(for name: String, owner: String? = nil, _ client: ServiceClient) async {
        let text = await message(for: name) { try await client.resolvePath($0, owner: owner) }
        if let text { Console.shared.warn(text) }
        let hidden = await hiddenVersionMessage(for: name) { await entry($0, owner: owner, client) }
        if let hidden { Console.shared.warn(hidden) }
    }

    /// Warns if the name of a new dataset is also that of another owner's, which was not changed.
    static func showOtherOwner(of name: String, _ client: ServiceClient) async {
        // No failure may fail the finished command.
        guard let own = await entry(name, owner: nil, client), own.owner != nil,
            let versions = try? await client.datasets(named: name, owner: nil),
            let other = versions.first(where: { $0.name == name && $0.owner != own.owner })
        else { return }
        let owner = other.ownerName ?? other.owner ?? "none"
        Console.shared.warn(
            "this token has created its own dataset '\(name)', and has not changed that of the owner "
                + "\(owner); to write there, use a token of that owner")
    }

    /// Warns if a dataset already has the name that would select a new tag.
    static func show(forTag tag: String, of version: CatalogVersion, _ client: ServiceClient) async
    {
        let (base, owner) = (version.pin.name, version.pin.owner ?? "none")
        for name in ["\(base)@\(tag)", "\(base)--\(tag)"] {
            guard await entry(name, owner: owner, client) != nil else { continue }
            Console.shared.warn(hiding(tag, of: base, by: name))
        }
    }

    /// An exact name wins over `NAME@VERSION`, and over the S3 bucket `NAME--VERSION`.
    ///
    /// - Parameter entry: Finds the dataset with exactly this name.
    static func hiddenVersionMessage(for name: String, entry: (String) async -> CatalogEntry?) async
        -> String?
    {
        if let at = name.utf8.lastIndex(of: UInt8(ascii: "@")) {
            let base = String(decoding: name.utf8[..<at], as: UTF8.self)
            let version = String(decoding: name.utf8[at...].dropFirst(), as: UTF8.self)
            // Even if the version does not exist yet: the user probably wanted to create a tag.
            if !version.isEmpty, await entry(base) != nil {
                return hiding(version, of: base, by: name)
                    + "; to name a version, use ingest-cli dataset tag"
            }
        }
        for (base, version) in BucketName.versionReadings(of: name) {
            guard let found = await entry(base),
                found.tags[version] != nil || version == "latest" || UInt(version) != nil
            else { continue }
            return hiding(version, of: base, by: name)
        }
        for (base, draft) in BucketName.draftReadings(of: name) {
            guard await entry(base) != nil else { continue }
            return
                "'\(name)' is a separate dataset, and hides the draft '\(draft)' of '\(base)' from "
                + "S3 clients; rename it with ingest-cli dataset rename"
        }
        return nil
    }

    private static func hiding(_ version: String, of base: String, by name: String) -> String {
        let readers = name == "\(base)@\(version)" ? "" : " from S3 clients"
        return "'\(name)' is a separate dataset, and hides version '\(version)' of '\(base)'"
            + "\(readers); rename it with ingest-cli dataset rename"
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
        return "'\(name)' can also be read as a CID or a path; refer to this dataset as "
            + "'\(name)@latest', or rename it with ingest-cli dataset rename"
    }
}

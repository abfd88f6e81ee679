import IngestAPI
import Multiformats
import NIOHTTP1

/// Calls on pins. A root is a CID or a reference; `owner` selects among the owners of a name.
extension ServiceClient {
    /// One page of pinned roots and the cursor of the next. A selection is listed newest first.
    package func pins(
        named name: String?, owner: String?, after: String?
    ) async throws -> (values: [GlobalPinInfo], next: String?) {
        try await page(
            APIPath.pins,
            Self.items(["limit": "1000", "name": name, "owner": owner, "after": after]))
    }

    /// Removed roots that can still be restored.
    package func removedPins(named name: String?, owner: String?) async throws -> [PinDocument] {
        let query = Self.items([
            "filter": PinState.unpinning.rawValue, "name": name, "owner": owner,
        ])
        return try await page(APIPath.allocations, query).values
    }

    package func allocation(_ root: String, owner: String?) async throws -> PinDocument {
        try await get(
            APIPath.allocation(of: try Self.component(root)), Self.items(["owner": owner]))
    }

    /// - Parameter changes: The parameters of `PinUpdateParameters`.
    package func updatePin(
        _ root: String, owner: String?, changes: [QueryItem]
    ) async throws -> PinDocument {
        let query = Self.items(["update": "true", "owner": owner]) + changes
        return try decoded(try await call(request(.POST, try Self.pinPath(root), query)).bytes)
    }

    /// - Parameter duration: How long the root can be restored, e.g. `24h`; `nil` deletes it now.
    /// - Parameter takesAll: Permits a CID that is the root of several datasets or pins.
    /// - Returns: The removed pin, which expires when its shards are deleted.
    package func removePin(
        _ root: String, owner: String?, keepingFor duration: String?, sparesLive: Bool = false,
        takesAll: Bool = false
    ) async throws -> PinDocument {
        let path =
            try sparesLive ? APIPath.removedPin(of: Self.component(root)) : Self.pinPath(root)
        let seen = try await versionNumber(
            of: root, owner: owner, in: duration == nil ? .any : .pinned)
        let query = Self.items(["owner": owner]) + Self.items(all: takesAll)
        return try await removing(keepingFor: duration) {
            try decoded(await call(request(.DELETE, path, $0 + query).expecting(seen)).bytes)
        }
    }

    /// What a reference means now, so that a delayed request cannot take a later meaning.
    private func versionNumber(of root: String, owner: String?, in scope: ReferenceScope)
        async throws -> Int?
    {
        // Text that is not a CID is a name.
        guard (try? CID(root)) == nil else { return nil }
        do {
            return try await resolve(root, owner: owner, in: scope).version
        } catch ClientError.refused(let document) where document.status < 500 {
            // The removal reports the cause, with its released code.
            return document.status == 404 ? 0 : nil
        }
    }

    /// Every version and plain pin with a root, including removed ones; `nil` if it has
    /// none, like a shard.
    package func claims(on root: String) async throws -> [ClaimDocument]? {
        do {
            return try await page(APIPath.claims(on: try Self.component(root))).values
        } catch let error as ClientError where error.errorCode == .pinNotFound {
            return nil
        }
    }

    /// The claims that `removePin` would remove.
    package func previewRemoval(
        _ root: String, owner: String?, isImmediate: Bool, sparesLive: Bool, takesAll: Bool
    ) async throws -> [ClaimDocument] {
        let removal = sparesLive ? "removed" : isImmediate ? "immediate" : "undoable"
        return try await page(
            APIPath.claims(on: try Self.component(root)),
            Self.items(["removal": removal, "owner": owner]) + Self.items(all: takesAll)
        ).values
    }

    /// Sends a removal with its undo window.
    ///
    /// - Parameter duration: `nil` deletes immediately, whatever the daemon's `api.keep-for` is.
    func removing<Value>(
        keepingFor duration: String?, _ send: ([QueryItem]) async throws -> Value
    ) async throws -> Value {
        try await send([QueryItem(name: KeepFor.name, value: duration ?? KeepFor.immediate)])
    }

    /// - Returns: The pin, and whether the service reported that there was nothing to restore.
    package func restorePin(
        _ root: String, owner: String?
    ) async throws -> (pin: PinDocument, isUnchanged: Bool) {
        let (bytes, headers) = try await call(
            request(.POST, try Self.pinPath(root), Self.items(["owner": owner])))
        return (try decoded(bytes), headers.first(name: "X-Pin-Restored") == "false")
    }

    /// Uses the `ipfs/` form, because `/pins/recover` would shadow a pin with that name.
    private static func pinPath(_ root: String) throws -> String {
        APIPath.pin(of: "ipfs/" + (try component(root)))
    }

    private static func component(_ root: String) throws -> String {
        escaped(try nonEmpty(root: root))
    }

    static func nonEmpty(root: String) throws -> String {
        // An empty component would address a different route.
        guard !root.isEmpty else {
            throw ClientError.refused(
                ErrorDocument(.badCID, "the root is empty; specify a CID or a pin name"))
        }
        return root
    }

    static func items(all takesAll: Bool) -> [QueryItem] { items(["all": takesAll ? "true" : nil]) }

    static func items(_ values: KeyValuePairs<String, String?>) -> [QueryItem] {
        values.compactMap { name, value in value.map { QueryItem(name: name, value: $0) } }
    }
}

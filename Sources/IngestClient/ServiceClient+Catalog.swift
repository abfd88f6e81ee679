import AsyncHTTPClient
import IngestAPI
import NIOHTTP1

/// A dataset's exact name, and an owner's ID or name if several owners use it.
package struct DatasetAddress: Equatable, Sendable {
    package var name: String
    package var owner: String?

    package init(_ name: String, owner: String? = nil) {
        self.name = name
        self.owner = owner
    }
}

/// The versions that a reference can select.
package enum ReferenceScope: String, Sendable {
    case pinned
    case removedFirst = "removed-first"
    case any
}

/// Calls on datasets. A `version` is a number, a tag or `latest`, and an `undoWindow` is a duration
/// such as `24h`, or `nil` to delete immediately.
extension ServiceClient {
    package func resolve(
        _ reference: String, owner: String?, allowingPath: Bool = false,
        in scope: ReferenceScope = .pinned
    ) async throws -> ResolutionDocument {
        let query = Self.items([
            "ref": reference, "owner": owner, "path": allowingPath ? "true" : nil,
            "scope": scope == .pinned ? nil : scope.rawValue,
        ])
        return try await get("/resolve", query)
    }

    // MARK: Datasets

    /// The datasets by name.
    package func catalog(owner: String?, removed: Bool = false, withUsage: Bool = false)
        async throws -> [CatalogEntry]
    {
        let query = Self.items([
            "owner": owner, "removed": removed ? "true" : nil, "usage": withUsage ? "true" : nil,
        ])
        return try await allPages("/catalog", query)
    }

    package func catalogEntry(_ dataset: DatasetAddress, withUsage: Bool = false) async throws
        -> CatalogEntry
    {
        try await document(.GET, dataset, [], Self.items(["usage": withUsage ? "true" : nil]))
    }

    /// The dataset that an add with this name would extend; `nil` if it would create one.
    package func ownDataset(named name: String) async throws -> CatalogEntry? {
        do {
            return try await document(.GET, DatasetAddress(name), [], Self.items(["own": "true"]))
        } catch let error as ClientError where error.errorCode == .pinNotFound {
            return nil
        }
    }

    package func updateDataset(
        _ dataset: DatasetAddress, changes: [QueryItem]
    ) async throws -> CatalogEntry {
        try await document(.POST, dataset, [], changes)
    }

    package func renameDataset(
        _ dataset: DatasetAddress, to name: String
    ) async throws -> CatalogEntry {
        try await document(.POST, dataset, ["rename"], Self.items(["to": name]))
    }

    package func transferDataset(
        _ dataset: DatasetAddress, to owner: String
    ) async throws -> CatalogEntry {
        try await document(.POST, dataset, ["transfer"], Self.items(["to": owner]))
    }

    package func removeDataset(
        _ dataset: DatasetAddress, undoWindow: String?
    ) async throws -> [CatalogVersion] {
        var seen = try await removalTag(of: dataset)
        while true {
            do {
                return try await removing(keepingFor: undoWindow) {
                    try await versionLines(.DELETE, dataset, [], $0, ifMatch: seen)
                }
            } catch let error as ClientError where error.errorCode == .versionConflict {
                // The command is still running, so it also takes a concurrent version.
                let current = try await removalTag(of: dataset)
                guard current != seen else { throw error }
                seen = current
            }
        }
    }

    /// What the name means now, so that a delayed removal cannot take later versions.
    private func removalTag(of dataset: DatasetAddress) async throws -> String? {
        do {
            let entry = try await catalogEntry(dataset)
            return CatalogEntry.removalTag(created: entry.created, lastVersion: entry.lastVersion)
        } catch ClientError.refused(let document) where document.status < 500 {
            // The removal reports the cause, with its released code.
            guard document.status == 404 else { return nil }
            return CatalogEntry.removalTag(created: .zero, lastVersion: 0)
        }
    }

    /// Undoes the dataset's last removal.
    package func restoreDataset(_ dataset: DatasetAddress) async throws -> [CatalogVersion] {
        try await versionLines(.POST, dataset, ["restore"], [])
    }

    /// - Parameter rules: The `keep-` parameters; without any, the dataset's policy applies.
    /// - Returns: Every version that was live, newest first, with its verdict.
    package func prune(
        _ dataset: DatasetAddress, rules: [QueryItem], undoWindow: String?, isDryRun: Bool
    ) async throws -> [CatalogVersion] {
        let query = rules + Self.items(["dry-run": isDryRun ? "true" : nil])
        return try await removing(keepingFor: undoWindow) {
            try await versionLines(.POST, dataset, ["prune"], query + $0)
        }
    }

    // MARK: Versions

    /// Newest first.
    ///
    /// - Parameter path: Selects the versions that have changed it.
    package func catalogVersions(
        of dataset: DatasetAddress, removed: Bool = false, changing path: String? = nil
    ) async throws -> [CatalogVersion] {
        try await allPages(
            try Self.path(dataset, ["versions"]),
            Self.items(["owner": dataset.owner, "removed": removed ? "true" : nil, "path": path]))
    }

    /// The first page of the versions above a number, oldest first.
    ///
    /// - Parameter duration: How long the service waits for one.
    package func catalogVersions(
        of dataset: DatasetAddress, after number: Int, waiting duration: String?
    ) async throws -> [CatalogVersion] {
        try await versionLines(
            .GET, dataset, ["versions"], Self.items(["since": "\(number)", "wait": duration]))
    }

    package func catalogVersion(
        _ version: String, of dataset: DatasetAddress
    ) async throws -> CatalogVersion {
        try await document(.GET, dataset, ["versions", version])
    }

    /// Makes a root that is already stored a version.
    ///
    /// - Parameter options: Pin and version parameters, as for an add.
    package func addVersion(
        root: String, to dataset: DatasetAddress, options: [QueryItem]
    ) async throws -> CatalogVersion {
        try await document(.POST, dataset, ["versions"], Self.items(["root": root]) + options)
    }

    /// Adds an earlier version again, with its attributes.
    package func rollBack(to version: CatalogVersion, options: [QueryItem]) async throws
        -> CatalogVersion
    {
        // Without an owner, the caller's own dataset of that name would get the version.
        let dataset = DatasetAddress(version.pin.name, owner: version.pin.owner ?? "none")
        let source = Self.items(["rollback": "\(version.version)"])
        return try await addVersion(
            root: version.pin.root, to: dataset, options: options + source)
    }

    package func removeVersion(
        _ version: String, of dataset: DatasetAddress, undoWindow: String?
    ) async throws -> CatalogVersion {
        try await removing(keepingFor: undoWindow) {
            try await document(.DELETE, dataset, ["versions", version], $0)
        }
    }

    package func restoreVersion(
        _ version: String, of dataset: DatasetAddress
    ) async throws -> CatalogVersion {
        try await document(.POST, dataset, ["versions", version, "restore"])
    }

    package func addTag(
        _ tag: String, to version: String, of dataset: DatasetAddress
    ) async throws -> CatalogVersion {
        try await document(.PUT, dataset, ["tags", tag], Self.items(["version": version]))
    }

    package func lock(
        _ version: String, of dataset: DatasetAddress, for duration: String?, until end: String?
    ) async throws -> CatalogVersion {
        try await document(
            .PUT, dataset, ["versions", version, "lock"],
            Self.items(["for": duration, "until": end]))
    }

    package func removeTag(
        _ tag: String, from dataset: DatasetAddress
    ) async throws -> CatalogVersion {
        try await document(.DELETE, dataset, ["tags", tag])
    }

    // MARK: Requests

    private func document<Value: Decodable>(
        _ method: HTTPMethod, _ dataset: DatasetAddress, _ below: [String] = [],
        _ query: [QueryItem] = []
    ) async throws -> Value {
        try decoded(try await body(method, dataset, below, query))
    }

    private func versionLines(
        _ method: HTTPMethod, _ dataset: DatasetAddress, _ below: [String], _ query: [QueryItem],
        ifMatch: String? = nil
    ) async throws -> [CatalogVersion] {
        let lines = try await body(method, dataset, below, query, ifMatch: ifMatch)
        return try lines.split(separator: UInt8(ascii: "\n")).map { try decoded(Array($0)) }
    }

    private func body(
        _ method: HTTPMethod, _ dataset: DatasetAddress, _ below: [String], _ query: [QueryItem],
        ifMatch: String? = nil
    ) async throws -> [UInt8] {
        let query = Self.items(["owner": dataset.owner]) + query
        var request = request(method, try Self.path(dataset, below), query)
        if let ifMatch { request.headers.replaceOrAdd(name: "If-Match", value: ifMatch) }
        return try await call(request).bytes
    }

    private func allPages<Value: Decodable>(
        _ path: String, _ query: [QueryItem]
    ) async throws -> [Value] {
        var values: [Value] = []
        var next: String?
        repeat {
            let found: (values: [Value], next: String?) = try await page(
                path, query + Self.items(["after": next]))
            values += found.values
            next = found.next
        } while next != nil
        return values
    }

    static func path(_ dataset: DatasetAddress, _ below: [String]) throws -> String {
        // An empty component would address a different route.
        guard !dataset.name.isEmpty, !below.contains("") else {
            let what = dataset.name.isEmpty ? "dataset name" : "tag or version"
            throw ClientError.refused(ErrorDocument(.badParameter, "the \(what) is empty"))
        }
        return "/catalog/" + ([dataset.name] + below).map { escaped($0) }.joined(separator: "/")
    }
}

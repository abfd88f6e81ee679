import Importer
import IngestAPI

/// Removes, moves, copies and commits, with `NAME/path` references as a user writes them.
package struct EditRequest: Sendable {
    package var owner: String?
    package var draft: String?
    package var isDryRun = false
    package var profile: ImportProfile?
    package var version = VersionParameters()

    package init() {}

    /// Removes all paths in one edit.
    package func remove(_ references: [String], _ client: ServiceClient) async throws
        -> EditDocument
    {
        var locations: [DatasetLocation] = []
        for reference in references { locations.append(try await entry(reference, client)) }
        let name = try Self.dataset(of: locations, advice: "remove from one dataset at a time")
        return try await send(.remove(locations.map(\.path)), name, client)
    }

    package func move(_ source: String, to destination: String, _ client: ServiceClient)
        async throws
        -> EditDocument
    {
        let from = try await entry(source, client)
        let to = try await client.editTarget(destination, owner: owner, draft: draft).location
        let name = try Self.dataset(
            of: [from, to], advice: "start both with the dataset's name, or copy and then remove")
        return try await send(.move(from: from.path, to: to.path), name, client)
    }

    /// - Parameter source: Any root, with an optional path.
    package func copy(
        _ source: String, ownedBy sourceOwner: String?, to destination: String,
        _ client: ServiceClient
    ) async throws -> EditDocument {
        let to = try await client.editTarget(destination, owner: owner, draft: draft).location
        return try await send(.copy(from: source, owner: sourceOwner, to: to.path), to.name, client)
    }

    package func commit(_ dataset: String, _ client: ServiceClient) async throws -> EditDocument {
        try await send(.commit, dataset, client)
    }

    private func send(
        _ operation: EditParameters.Operation, _ name: String, _ client: ServiceClient
    )
        async throws -> EditDocument
    {
        var parameters = EditParameters(operation, name: name)
        parameters.owner = owner
        parameters.draft = draft
        parameters.isDryRun = isDryRun
        parameters.profile = profile
        parameters.version = version
        return try await client.edit(parameters)
    }

    /// Finds a path below the root of an existing dataset.
    private func entry(_ reference: String, _ client: ServiceClient) async throws -> DatasetLocation
    {
        let found = try await client.editTarget(reference, owner: owner, draft: draft)
        guard found.exists else {
            throw ClientError.refused(
                ErrorDocument(
                    .pinNotFound,
                    "'\(reference)' is in no dataset; write NAME/path with a name from `ingest-cli dataset ls`"
                ))
        }
        let location = try found.location
        guard !location.path.isRoot else {
            throw ClientError.refused(
                ErrorDocument(
                    .badParameter,
                    "'\(reference)' is a whole dataset; specify a path in it, or use "
                        + "`ingest-cli dataset rm` or `ingest-cli dataset rename`"))
        }
        return location
    }

    private static func dataset(of locations: [DatasetLocation], advice: String) throws -> String {
        guard let name = locations.first?.name else { throw ParameterError.missing(name: "path") }
        guard let other = locations.first(where: { $0.name != name }) else { return name }
        throw ClientError.refused(
            ErrorDocument(
                .badParameter,
                "the paths are in different datasets, '\(name)' and '\(other.name)'; \(advice)"))
    }
}

extension EditTargetDocument {
    var location: DatasetLocation {
        get throws { DatasetLocation(name: dataset, path: try DatasetPath(path)) }
    }
}

import Importer
import IngestAPI

/// Removes, moves, copies and commits, with `NAME/path` references as a user writes them.
package struct EditRequest: Sendable {
    package var owner: String?
    package var draft: String?
    /// See `EditParameters.isTemporary`.
    package var isTemporary = false
    /// See `EditParameters.draftIdentity`.
    package var draftIdentity: Int?
    package var isDryRun = false
    /// See `EditParameters.skipsLost`.
    package var skipsLost = false
    /// See `EditParameters.overwrites`.
    package var overwrites = false
    /// See `EditParameters.isNewVersion`.
    package var isNewVersion = false
    package var profile: ImportProfile?
    package var version = VersionParameters()

    private let retries: Retries
    private let notify: NoticeHandler

    /// - Parameter retryDuration: `nil` means one minute, but no retry if the service is unreachable
    ///   at the start.
    package init(retryDuration: Duration?, notify: @escaping NoticeHandler) {
        retries = Retries(
            patience: retryDuration ?? .seconds(60), waitsForService: retryDuration != nil,
            notify: notify)
        self.notify = notify
    }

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
        let to = try await find(destination, client).location
        let name = try Self.dataset(
            of: [from, to], advice: "start both with the dataset's name, or copy and then remove")
        return try await send(.move(from: from.path, to: to.path), name, client)
    }

    /// - Parameter source: Any root, with an optional path.
    package func copy(
        _ source: String, ownedBy sourceOwner: String?, to destination: String,
        _ client: ServiceClient
    ) async throws -> (EditDocument, createsDataset: Bool) {
        let target = try await find(destination, isOwn: owner == nil, client)
        let to = try target.location
        let edit = try await send(
            .copy(from: source, owner: sourceOwner, to: to.path), to.name, client)
        return (edit, !target.exists)
    }

    /// - Parameter requiresDraft: Otherwise a missing draft gives the newest version, unchanged.
    package func commit(_ dataset: String, requiresDraft: Bool, _ client: ServiceClient)
        async throws -> EditDocument
    {
        do {
            return try await commitCurrentDraft(of: dataset, client)
        } catch let error as ClientError where error.errorCode == .draftNotFound && !requiresDraft {
            var retries = retries
            let entry = try await retries.run {
                try await client.catalogEntry(DatasetAddress(dataset, owner: owner))
            }
            // The caller may have meant one of the drafts that the error lists.
            if draft == nil, entry.drafts?.isEmpty == false { notify("\(error)") }
            let newest = entry.latest
            try version.checkCondition(newest: newest?.version, of: dataset)
            var edit = EditDocument(dataset: dataset, changed: false)
            (edit.version, edit.root, edit.isDryRun) = (newest?.version, newest?.pin.root, isDryRun)
            return edit
        }
    }

    /// Each request names the draft that was seen, so a delayed one cannot commit a later draft.
    private func commitCurrentDraft(of dataset: String, _ client: ServiceClient) async throws
        -> EditDocument
    {
        guard draftIdentity == nil else { return try await send(.commit, dataset, client) }
        let address = DatasetAddress(dataset, owner: owner)
        var retries = retries
        var request = self
        var seen = try await retries.run { try await client.selectDraft(draft, of: address) }
        while true {
            request.draft = seen.name
            do {
                return try await request.send(.commit, dataset, expecting: seen.id, client)
            } catch let error as ClientError where error.errorCode == .draftNotFound {
                // A concurrent commit leaves the later writes, which may be the caller's.
                let name = seen.name
                let now = try await retries.run { try await client.selectDraft(name, of: address) }
                guard let id = now.id, id != 0, id != seen.id else { throw error }
                seen = now
            }
        }
    }

    private func send(
        _ operation: EditParameters.Operation, _ name: String, expecting draftID: Int? = nil,
        _ client: ServiceClient
    ) async throws -> EditDocument {
        var parameters = EditParameters(operation, name: name)
        parameters.owner = owner
        parameters.draft = draft
        parameters.isTemporary = isTemporary
        parameters.draftIdentity = draftIdentity
        parameters.isDryRun = isDryRun
        parameters.skipsLost = skipsLost && operation == .commit
        parameters.overwrites = overwrites && operation == .commit
        parameters.isNewVersion = isNewVersion && operation == .commit
        parameters.profile = profile
        parameters.version = version
        let key = "\(UInt64.random(in: 0...UInt64.max))-\(UInt64.random(in: 0...UInt64.max))"
        var retries = retries
        do {
            return try await retries.run {
                try await client.edit(parameters, key: key, expecting: draftID)
            }
        } catch let error as ClientError where error.errorCode == .typeConflict {
            switch operation {
            case .move(_, let to) where !to.endsInSlash, .copy(_, _, let to) where !to.endsInSlash:
                let advice = "to keep the source's name, end the destination with /"
                throw ClientError.refused(ErrorDocument(.typeConflict, "\(error.cause); \(advice)"))
            default: throw error
            }
        }
    }

    private func find(_ reference: String, isOwn: Bool = false, _ client: ServiceClient)
        async throws -> EditTargetDocument
    {
        var retries = retries
        return try await retries.run {
            try await client.editTarget(reference, owner: owner, isOwn: isOwn, draft: draft)
        }
    }

    /// Finds a path below the root of an existing dataset.
    private func entry(_ reference: String, _ client: ServiceClient) async throws -> DatasetLocation
    {
        let found = try await find(reference, client)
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

extension VersionParameters {
    /// Checks `if-version` where no request does.
    func checkCondition(newest: Int?, of dataset: String) throws(ClientError) {
        guard let expectedVersion, expectedVersion != newest ?? 0 else { return }
        throw .refused(
            ErrorDocument(
                .versionConflict,
                "the newest version of '\(dataset)' is \(newest ?? 0), not \(expectedVersion)"))
    }
}

extension EditTargetDocument {
    package var location: DatasetLocation {
        get throws { DatasetLocation(name: dataset, path: try DatasetPath(path)) }
    }
}

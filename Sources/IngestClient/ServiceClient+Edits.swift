import IngestAPI

/// Edits that send no content, and drafts.
extension ServiceClient {
    /// Splits `NAME/path` and reports what is there.
    ///
    /// - Parameter isOwn: Considers only the caller's datasets, as an upload does.
    package func editTarget(
        _ reference: String, owner: String? = nil, isOwn: Bool = false, draft: String?
    ) async throws -> EditTargetDocument {
        do {
            // Reports a malformed reference in the same words, also an empty one.
            _ = try DatasetLocation(reference) { _ in false }
        } catch .url {
            // Only the service knows whether a dataset has such a name.
        }
        let query = Self.items(["ref": reference, "owner": owner, "own": isOwn ? "true" : nil])
        return try await get(APIPath.editTarget, query + Self.items(draft: draft))
    }

    /// Reports what is at a path of one of the caller's datasets.
    package func editTarget(_ location: DatasetLocation, draft: String?) async throws
        -> EditTargetDocument
    {
        let query = Self.items(["name": location.name, "target": "\(location.path)", "own": "true"])
        return try await get(APIPath.editTarget, query + Self.items(draft: draft))
    }

    /// - Parameter key: Requests with the same key and parameters are applied at most once.
    func edit(_ parameters: EditParameters, key: String, expecting draft: Int? = nil) async throws
        -> EditDocument
    {
        var request = request(.POST, parameters.operation.kind.route, parameters.queryItems)
            .expecting(draft)
        request.headers.replaceOrAdd(name: "Idempotency-Key", value: key)
        return try decoded(try await call(request).bytes)
    }

    /// - Parameter dataset: `nil` for the drafts of all datasets.
    package func drafts(of dataset: String?, owner: String?) async throws -> [DraftDocument] {
        try await page(APIPath.drafts, Self.items(["name": dataset, "owner": owner])).values
    }

    /// Reports how a draft differs from the newest version. `nil` means the only draft.
    package func draftChanges(
        _ draft: String?, of dataset: DatasetAddress,
        visit: (DraftChangesPage.Change) throws -> Void
    ) async throws {
        var next: String?
        repeat {
            let page: DraftChangesPage = try await get(
                APIPath.draftChanges, Self.items(draft, of: dataset) + Self.items(["after": next]))
            try page.changes.forEach(visit)
            next = page.next
        } while next != nil
    }

    /// The draft that a commit or a discard would take now, and the `If-Match` for that request.
    ///
    /// - Parameter name: `nil` means the default draft.
    func selectDraft(_ name: String?, of dataset: DatasetAddress) async throws -> (
        name: String?, id: Int?
    ) {
        // Internal drafts are not listed.
        if name?.hasPrefix(".") == true { return (name, nil) }
        do {
            let all = try await drafts(of: dataset.name, owner: dataset.owner)
            let found = all.first {
                name == nil ? $0.isDefault ?? (all.count == 1) : $0.name == name
            }
            guard let found else { return (name, 0) }
            return (found.name, found.id)
        } catch ClientError.refused(let document) where document.status < 500 {
            // The request that follows reports the cause.
            return (name, document.status == 404 ? 0 : nil)
        }
    }

    package func discardDraft(_ draft: String, of dataset: DatasetAddress) async throws
        -> DraftDocument
    {
        let seen = try await selectDraft(draft, of: dataset)
        let request = request(.DELETE, APIPath.drafts, Self.items(draft, of: dataset))
        return try decoded(try await call(request.expecting(seen.id)).bytes)
    }

    static func items(_ draft: String?, of dataset: DatasetAddress) -> [QueryItem] {
        items(["name": dataset.name, "owner": dataset.owner]) + items(draft: draft)
    }

    /// Keeps an empty name, so that the service refuses it.
    private static func items(draft: String?) -> [QueryItem] {
        draft.map { [QueryItem(name: "draft", value: $0)] } ?? []
    }
}

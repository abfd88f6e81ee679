import FileImport

/// Edits of a dataset. A path is written `NAME/path`, or `NAME@latest/path` to mark the end of a name
/// with slashes. Every call throws `CancellationError` or `ServiceFailure`.
extension IngestService {
    /// Makes a tree the entry at `path`: a file replaces a file, and directories merge.
    ///
    /// The tree keeps its name if `path` ends in a slash. Missing parents and the dataset are
    /// created, and `tree.profile` applies only to a new dataset. Retries and resumes like `upload`.
    @discardableResult
    public func put(_ tree: FileTree, at path: String, options: EditOptions = EditOptions())
        async throws -> EditResult
    {
        try await withClient { client in
            let input = try tree.makeInput()
            let context = try UploadContext(
                client, retryDuration: options.retryDuration, notify: onNotice)
            let put = try await DatasetPut(
                input, to: path, draft: options.draft,
                options: options.queryItems(overrides: tree.overrides),
                defaultProfile: tree.profile, identity: try tree.identity(input), in: context)
            let (outcome, edit) = try await put.run()
            return try EditResult(edit, source: ImportedTree(outcome.root, outcome.omissions))
        }
    }

    /// Removes files and directories of one dataset in one edit.
    @discardableResult
    public func remove(_ paths: [String], options: EditOptions = EditOptions()) async throws
        -> EditResult
    {
        try await withClient {
            try EditResult(await options.request(notify: onNotice).remove(paths, $0))
        }
    }

    /// Moves an entry within its dataset. It keeps its name if `destination` ends in a slash.
    @discardableResult
    public func move(_ source: String, to destination: String, options: EditOptions = EditOptions())
        async throws -> EditResult
    {
        try await withClient {
            try EditResult(
                await options.request(notify: onNotice).move(source, to: destination, $0))
        }
    }

    /// Copies an entry of any dataset, version or CID without transferring its content.
    @discardableResult
    public func copy(_ source: String, to destination: String, options: EditOptions = EditOptions())
        async throws -> EditResult
    {
        try await withClient {
            try EditResult(
                await options.request(notify: onNotice).copy(
                    source, ownedBy: nil, to: destination, $0
                ).0)
        }
    }

    /// Makes one version of `options.draft`, or else of the draft `s3`.
    @discardableResult
    public func commit(_ dataset: String, options: EditOptions = EditOptions()) async throws
        -> EditResult
    {
        try await withClient {
            try EditResult(
                await options.request(notify: onNotice).commit(
                    dataset, requiresDraft: !options.ifPending, $0))
        }
    }

    public func drafts(of dataset: String) async throws -> [DraftSummary] {
        try await withClient { client in
            try await client.drafts(of: dataset, owner: nil).map {
                DraftSummary(name: $0.name, changeCount: $0.changes, byteCount: $0.bytes)
            }
        }
    }

    /// Deletes a draft permanently.
    public func discardDraft(_ draft: String, of dataset: String) async throws {
        _ = try await withClient { try await $0.discardDraft(draft, of: DatasetAddress(dataset)) }
    }
}

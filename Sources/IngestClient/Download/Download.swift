import FileImport
import Importer
import Multiformats
import PosixIO

/// A file or directory whose first block has arrived.
package struct Download {
    package let item: UnixFSItem
    private let restorer: TreeRestorer
    private let files: FileRestorer
    /// Reduces the meter's total to the selected entries. It may run concurrently with `save`.
    package let survey: @Sendable () async throws -> Void

    /// The files and symlinks that were saved, and the bytes of their content.
    package var fileCount: Int { restorer.fileCount }
    package var byteCount: Int { restorer.byteCount }

    /// Sets the meter's total. See `TreeRestorer.init` for `resumes`, `selection` and `onOmitted`.
    package init(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter, resumes: Bool = false,
        selection: EntrySelection = EntrySelection(),
        onOmitted: ((OmittedPath) throws -> Void)? = nil, notify: @escaping NoticeHandler
    ) async throws {
        let dataset = path.root
        var path = path
        // The HTTP client drops a URL path that is not UTF-8, so such a path is resolved here.
        if path.names.contains(where: { String(validating: $0, as: UTF8.self) == nil }) {
            (path.root, path.names) = (try await path.terminal(client), [])
        }
        // The restorer measures progress, because it also knows what is on disk already.
        let source = try BlockSource(
            client, in: dataset, ProgressMeter(), keepsGoing: onOmitted != nil, notify: notify)
        // Otherwise the restorer opens archives for the subtrees that it needs.
        if !resumes, onOmitted == nil, selection.rootScope == .complete {
            try await source.openArchive(path.root, path: path.names)
        }
        let cid = try await path.terminal { cid in
            defer { source.expectOnly([], below: cid) }
            return try await source.probe(cid)
        }
        item = try UnixFSItem(cid, await source.probe(cid))
        meter.totalByteCount =
            item.node.isDirectory ? item.cumulativeByteCount : item.node.fileByteCount
        files = FileRestorer(source: source, meter: meter)
        restorer = TreeRestorer(
            source, resumes: resumes, selection: selection, meter: meter, onOmitted: onOmitted,
            notify: notify)
        let root = item
        survey = {
            guard root.node.isDirectory, selection.rootScope != .complete else { return }
            let source = try BlockSource(client, in: dataset, ProgressMeter(), notify: notify)
            await SelectionSurvey(selection: selection, source: source).run(
                from: root, meter: meter)
        }
    }

    /// Passes on the verified bytes of a file as they arrive.
    package func stream(_ write: (UnsafeRawBufferPointer) throws -> Void) async throws {
        if item.node.isDirectory {
            throw DownloadError.failed(
                "\(item.cid) is a directory; list it with ingest-cli ls or save it with "
                    + "ingest-cli get")
        }
        try await files.stream(item, write)
    }

    /// The target of the root, if that is a symlink.
    ///
    /// The uploader chooses it, and with it where the next download to the same path goes.
    package func symlinkTarget() throws -> RawPath? {
        item.node.type == .symlink ? RawPath(bytes: try item.symlinkTarget()) : nil
    }

    /// - Returns: The path of the saved file or directory.
    package func save(to destination: Destination) async throws -> RawPath {
        if let existing = destination.existingDirectory, item.node.isDirectory {
            try await restorer.restoreEntries(item.cid, item.block, into: destination.parent)
            return existing
        }
        try await restorer.restore(
            item.cid, item.block, as: destination.name, in: destination.parent)
        return destination.path
    }
}

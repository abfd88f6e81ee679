import FileImport
import Importer
import Multiformats
import PosixIO

/// A file or directory whose first block has arrived.
package struct Download: Sendable {
    package struct Settings: Sendable {
        /// Keeps partial output, continues it, and accepts existing files that are equal.
        package var resumes = false
        /// Entries that cannot be read or written are omitted, and listed in `omissions`.
        package var keepsGoing = false
        package var selection = EntrySelection()
        /// With `nil`, streams are added while that raises the rate.
        package var streamCount: Int?
        /// Where the records of local copies are kept; `nil` for no records.
        package var recordsHome: String?
        /// Where the saved dotfiles of local copies are listed; with `nil`, all count as the user's.
        package var dotfilesHome: String?

        package init() {}

        /// `$XDG_CACHE_HOME/ingest-cli/copies`, or `nil` without a home directory.
        package static var defaultRecordsHome: String? {
            ClientDirectory.cache.map { $0 + "/copies" }
        }

        /// `$XDG_STATE_HOME/ingest-cli/dotfiles`, or `nil` without a home directory.
        package static var defaultDotfilesHome: String? {
            ClientDirectory.state.map { $0 + "/dotfiles" }
        }
    }

    package let item: UnixFSItem
    package let omissions: OmissionLog
    let settings: Settings
    let streams: Streams
    let notify: NoticeHandler
    private let tally = TreeRestorer.Tally()
    private var service: (client: ServiceClient, dataset: CID)?

    /// The files and symlinks that were saved, and the bytes of their content.
    package var fileCount: Int { tally.fileCount.load(ordering: .relaxed) }
    package var symlinkCount: Int { tally.symlinkCount.load(ordering: .relaxed) }
    package var byteCount: Int { tally.byteCount.load(ordering: .relaxed) }

    /// Sets the meter's total.
    package init(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter,
        _ settings: Settings = Settings(), notify: @escaping NoticeHandler
    ) async throws {
        let persists = settings.resumes || settings.keepsGoing
        let supply = ServiceBlocks(client, in: path.root, waitsForService: persists, notify: notify)
        let streams = try Streams(
            supply, count: settings.streamCount, keepsGoing: settings.keepsGoing, meter: meter)
        var held: HeldBlocks?
        // The HTTP client drops a URL path that is not UTF-8, so such a path is resolved here.
        if !persists, settings.selection.rootScope == .complete,
            path.names.allSatisfy({ String(validating: $0, as: UTF8.self) != nil })
        {
            var archive = streams.reader(try await supply.openPath(path))
            held = try await archive.read(byteCount: 0)
        }
        let cid = try await path.terminal { try await streams.block($0, held) }
        self.init(
            try UnixFSItem(cid, await streams.block(cid, held)), streams, settings, notify: notify)
        service = (client, path.root)
    }

    init(
        _ item: UnixFSItem, _ streams: Streams, _ settings: Settings,
        notify: @escaping NoticeHandler
    ) {
        self.item = item
        self.streams = streams
        self.settings = settings
        self.notify = notify
        omissions = OmissionLog(keepsGoing: settings.keepsGoing)
        streams.meter.totalByteCount =
            item.node.isDirectory ? item.cumulativeByteCount : item.node.fileByteCount
    }

    /// Reduces the meter's total to the selected entries. It may run concurrently with `save`.
    package func survey() async throws {
        guard item.node.isDirectory, settings.selection.rootScope != .complete else { return }
        let traversal = TreeTraversal(
            streams: try streams.sibling(), selection: settings.selection)
        await SelectionSurvey(traversal, meter: streams.meter).run(from: item)
    }

    /// Passes on the verified bytes of a file in order.
    package func stream(_ write: (UnsafeRawBufferPointer) throws -> Void) async throws {
        if item.node.isDirectory {
            throw DownloadError.failed(
                "\(item.cid) is a directory; list it with ingest-cli ls or save it with "
                    + "ingest-cli get")
        }
        guard item.node.isFile else { throw DAGReadError.notAFile(item.cid, item.node.type) }
        var source: BlockSource?
        if let service, !item.node.links.isEmpty {
            source = try BlockSource(
                service.client, in: service.dataset, ProgressMeter(), notify: notify)
            try await source?.expectSubtree(of: item)
        }
        func load(_ cid: CID) async throws -> [UInt8] {
            guard let source else { return try await streams.block(cid, nil) }
            return try await source.block(cid)
        }
        let whole = FileRange(item)
        try await whole.read(whole.bytes, load: load) { piece in
            try piece.bytes.withUnsafeBytes(write)
            streams.meter.add(piece.bytes.count)
        }
    }

    /// The target of the root, if that is a symlink.
    ///
    /// The uploader chooses it, and with it where the next download to the same path goes.
    package func symlinkTarget() throws -> RawPath? {
        item.node.type == .symlink ? RawPath(bytes: try item.symlinkTarget()) : nil
    }

    /// - Returns: The path of the saved file or directory.
    package func save(to destination: Destination) async throws -> RawPath {
        let restorer = makeRestorer(try makeTraversal(for: destination))
        if destination.existingDirectory != nil, item.node.isDirectory {
            try await restorer.restoreEntries(of: item, into: destination.parent)
        } else {
            try await restorer.restore(item, as: destination.name, in: destination.parent)
        }
        restorer.traversal.dotfiles?.save(isComplete: destination.existingDirectory == nil)
        try await streams.onDisk { try streams.copySync.flush() }
        // Without access to the saved directory, no record could be used either.
        if let records = restorer.traversal.records, let root = try? destination.openDirectory() {
            await records.save(
                stamping: root, streams, isComplete: destination.existingDirectory == nil)
            // An omitted directory is removed together with the files that were written to it.
            if omissions.isEmpty, let path = records.missingPath {
                throw DownloadError.failed(
                    "another program removed \(path) during the download; complete "
                        + "\(savedPath(destination)) with get --resume")
            }
        }
        return savedPath(destination)
    }

    package func savedPath(_ destination: Destination) -> RawPath {
        item.node.isDirectory ? destination.existingDirectory ?? destination.path : destination.path
    }

    /// - Parameter isReadOnly: Whether the run only compares the destination.
    func makeTraversal(for destination: Destination, isReadOnly: Bool = false) throws
        -> TreeTraversal
    {
        var traversal = TreeTraversal(streams: streams, selection: settings.selection)
        // A directory whose path is unknown has no records.
        guard item.node.isDirectory, let path = try? destination.resolveDirectory() else {
            return traversal
        }
        traversal.records = settings.recordsHome.map {
            CopyRecords(of: path, home: $0, notify: notify)
        }
        traversal.dotfiles = try settings.dotfilesHome.map {
            try SavedDotfiles(of: path, home: $0, isReadOnly: isReadOnly, notify: notify)
        }
        return traversal
    }

    func makeRestorer(_ traversal: TreeTraversal) -> TreeRestorer {
        TreeRestorer(
            traversal, resumes: settings.resumes, omissions: omissions, tally: tally, notify: notify
        )
    }
}

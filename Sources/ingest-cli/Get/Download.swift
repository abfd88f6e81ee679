import FileImport
import Importer
import IngestClient
import Multiformats
import PosixIO

/// A file or directory whose first block has arrived.
struct Download {
    let item: UnixFSItem
    let restorer: TreeRestorer
    private let files: FileRestorer

    /// Sets the meter's total. See `TreeRestorer.init` for the last three parameters.
    init(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter, resumes: Bool = false,
        selection: EntrySelection = EntrySelection(),
        onOmitted: ((OmittedPath) throws -> Void)? = nil
    ) async throws {
        let dataset = path.root
        var path = path
        // The HTTP client drops a URL path that is not UTF-8, so such a path is resolved here.
        if path.names.contains(where: { String(validating: $0, as: UTF8.self) == nil }) {
            (path.root, path.names) = (try await path.terminal(client), [])
        }
        // The restorer measures progress, because it also knows what is on disk already.
        let source = try BlockSource(
            client, in: dataset, ProgressMeter(), keepsGoing: onOmitted != nil)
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
            source, resumes: resumes, selection: selection, meter: meter, onOmitted: onOmitted)
    }

    /// Writes a file to standard output. On a terminal, control characters are escaped.
    func print() async throws {
        if item.node.isDirectory {
            throw CommandOutcome(
                .local,
                "\(item.cid) is a directory; list it with ingest-cli ls or save it with "
                    + "ingest-cli get")
        }
        var filter = Console.shared.outputIsTerminal ? TerminalFilter() : nil
        try await files.stream(item) { bytes in
            try Console.shared.print(filter?.escape(Array(bytes)) ?? Array(bytes))
        }
        if let filter { try Console.shared.print(filter.remainder) }
    }

    /// - Returns: The path of the saved file or directory.
    func save(to destination: Destination) async throws -> RawArgument {
        if let existing = destination.existingDirectory, item.node.isDirectory {
            try await restorer.restoreEntries(item.cid, item.block, into: destination.parent)
            return existing
        }
        try await restorer.restore(
            item.cid, item.block, as: destination.name, in: destination.parent)
        return destination.path
    }
}

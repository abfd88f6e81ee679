import FileImport
import Importer
import IngestClient
import Multiformats
import PosixIO

/// A file or directory whose first block has arrived.
struct Download {
    let cid: CID
    let restorer: TreeRestorer
    private let block: [UInt8]

    /// See `TreeRestorer.init` for the last two parameters.
    init(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter, resumes: Bool = false,
        onUnreadable: ((UnreadablePath) throws -> Void)? = nil
    ) async throws {
        let dataset = path.root
        var path = path
        // The HTTP client drops a URL path that is not UTF-8, so such a path is resolved here.
        if path.names.contains(where: { String(validating: $0, as: UTF8.self) == nil }) {
            let terminal = try await path.terminal {
                try await client.loadVerifiedBlock($0, in: dataset)
            }
            (path.root, path.names) = (terminal, [])
        }
        let source = try BlockSource(client, in: dataset, meter, keepsGoing: onUnreadable != nil)
        // Otherwise the restorer opens archives for the subtrees that it needs.
        if !resumes, onUnreadable == nil {
            try await source.openArchive(path.root, path: path.names)
        }
        cid = try await path.terminal { try await source.probe($0) }
        block = try await source.probe(cid)
        restorer = TreeRestorer(source, resumes: resumes, onUnreadable: onUnreadable)
    }

    /// Writes a file to standard output. On a terminal, control characters are escaped.
    func print() async throws {
        if try TreeRestorer.node(cid, block).isDirectory {
            throw CommandOutcome(
                .local,
                "\(cid) is a directory; list it with ingest-cli ls or save it with ingest-cli get")
        }
        var filter = Console.shared.outputIsTerminal ? TerminalFilter() : nil
        try await restorer.stream(cid, block) { bytes in
            try Console.shared.print(filter?.escape(Array(bytes)) ?? Array(bytes))
        }
        if let filter { try Console.shared.print(filter.remainder) }
    }

    /// - Returns: The path of the saved file or directory.
    func save(to output: RawArgument?, defaultName: [UInt8]) async throws -> RawArgument {
        let destination = try Destination(output, defaultName: defaultName)
        if let existing = destination.existingDirectory,
            try TreeRestorer.node(cid, block).isDirectory
        {
            try await restorer.restoreEntries(cid, block, into: destination.parent)
            return existing
        }
        try await restorer.restore(cid, block, as: destination.name, in: destination.parent)
        return destination.path
    }
}

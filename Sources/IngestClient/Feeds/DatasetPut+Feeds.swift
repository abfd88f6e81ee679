import FileImport
import Importer
import IngestAPI
import Multiformats
import Synchronization

/// What a put needs to know before it removes its source.
extension DatasetPut {
    typealias Path = SettledFiles.Path

    /// How a file of the source relates to the newest version.
    enum Standing: Sendable, Equatable {
        /// The version lacks it, or its copy cannot be read.
        case missing
        /// Its copy has been read back. The CID is that of the source.
        case verified(CID)
        case otherContent
        /// The version has a directory at its path, or a file in place of one of its directories.
        case obstructed
    }

    private enum StoredEntry: Sendable {
        case file(CID)
        case obstacle
    }

    private final class Table<Value: Sendable>: Sendable {
        /// Concurrent requests fill it.
        let values = Mutex<[Path: Value]>([:])
    }

    private static let requestCount = 16

    /// - Returns: The standing of the files whose path the version has.
    func compare(_ paths: [Path], of files: SettledFiles) async throws -> [Path: Standing] {
        guard target.entry != nil, let root = try target.root.map({ try CID($0) }) else {
            return [:]
        }
        let stored = try await storedEntries(at: paths, in: root)
        guard !stored.isEmpty else { return [:] }
        let local = try await hash(files.input(limitedTo: stored.keys))
        let copies = try StoredCopies(in: root, upload.context)
        // A file that is delivered again then has another CID, although its content is the same.
        let hasAttributes =
            parameters.overrides.preserveMode == true || parameters.overrides.preserveMtime == true
        return try await map(Array(stored.keys)) { path -> Standing? in
            guard case .file(let cid)? = stored[path] else { return .obstructed }
            // A file without a CID has changed meanwhile, so the upload omits it too.
            guard let own = local[path], let status = files.statuses[path] else { return .missing }
            guard own == cid.asV1 || hasAttributes else { return .otherContent }
            let verdict = try await copies.compare(cid, with: files.location(of: path), status)
            if verdict == .equal { return .verified(own) }
            return own == cid.asV1 ? .missing : .otherContent
        }
    }

    /// The CIDs that this put would give the files and symlinks of an input.
    func hash(_ input: AddInput?) async throws -> [Path: CID] {
        guard var input else { return [:] }
        input.readAttributes(for: parameters.overrides)
        let record = EntryRecord()
        let log = EntryLog { record.add($0) }
        let pipeline = try upload.context.workshop.makePipeline(
            parameters.importOptions(), sink: log)
        let job = LocalImport(input: input, pipeline: pipeline, meter: ProgressMeter())
        let root = try await job.run().root
        try log.closeBefore(root)
        record.add(root)
        return record.cids
    }

    private func storedEntries(at paths: [Path], in root: CID) async throws -> [Path: StoredEntry] {
        // A query holds only UTF-8, so other paths are found in the listings of their directories.
        func isText(_ path: Path) -> Bool {
            location.of(entryAt: path).path.components
                .allSatisfy { String(validating: $0, as: UTF8.self) != nil }
        }
        var found = try await map(paths.filter(isText)) { try await storedEntry(at: $0) }
        let context = upload.context
        let listing = try BaseListing(root: root, context.client, scratch: context.workshop.scratch)
        do {
            for path in paths where !isText(path) {
                let names = location.of(entryAt: path).path.components[...]
                found[path] = try await listing.cid(at: names).map(StoredEntry.file)
            }
        } catch  where StoredCopies.isRefusal(error) {
            // The token may not read. The upload's own condition protects the remaining paths.
        }
        return found
    }

    private func storedEntry(at path: Path) async throws -> StoredEntry? {
        let context = upload.context
        do {
            let entry = try await context.retrying {
                try await context.client.editTarget(location.of(entryAt: path), draft: nil).entry
            }
            guard let entry else { return nil }
            guard entry.type != .directory, let cid = entry.cid else { return .obstacle }
            return .file(try CID(cid))
        } catch let error as ClientError where error.errorCode == .typeConflict {
            return .obstacle
        }
    }

    private func map<Value: Sendable>(
        _ paths: [Path], _ transform: @escaping @Sendable (Path) async throws -> Value?
    ) async throws -> [Path: Value] {
        let table = Table<Value>()
        try await TaskSlots(count: Self.requestCount).forEach(paths) { path in
            guard let value = try await transform(path) else { return }
            table.values.withLock { $0[path] = value }
        }
        return table.values.withLock { $0 }
    }
}

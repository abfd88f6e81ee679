import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Synchronization

/// A root record and the modification time of its file, which dates a record without a sequence.
package struct StoredRootRecord: Sendable {
    package var file: RootRecordFile
    package var writtenAt: LogTime

    package init(file: RootRecordFile, writtenAt: LogTime) {
        self.file = file
        self.writtenAt = writtenAt
    }
}

/// The directory of root records, one file per layout and layer, and for some claims.
package final class RootRecords: Sendable {
    /// A class, so that the mirrors can share it.
    private final class Names: Sendable {
        let uploads: Mutex<Set<UploadID>>

        init(_ uploads: Set<UploadID>) { self.uploads = Mutex(uploads) }
    }

    /// The most records that are written together.
    package static let batchCount = 32
    private static let suffix = RecordFolder.suffix

    package let mirrors: RootMirrors
    private let ownFolder: RecordFolder
    private let directory: String
    private let workers: WorkerPool
    private let known: Names

    /// Opens the directory, and removes records whose writing was cut short.
    ///
    /// - Parameters:
    ///   - journal: That of the data directory. Without it, each record is synced by itself, and the
    ///     caller must have replayed the journal.
    ///   - disks: Where the records are mirrored.
    package init(
        dataDirectory: String, workers: WorkerPool, journal: DiskJournal? = nil,
        disks: @escaping RootMirrors.Disks = { [:] },
        delays: RootMirrors.Delays = RootMirrors.Delays()
    ) throws {
        let folder = RecordFolder(in: dataDirectory, journal: journal)
        ownFolder = folder
        directory = folder.path
        self.workers = workers
        try FileSystem.makeDirectory(directory)
        let names = try Directory(directory).loadNames().map { String(decoding: $0, as: UTF8.self) }
        for name in names where name.hasSuffix(Self.suffix + FileSystem.unfinishedSuffix) {
            try FileSystem.removeFile(directory + "/" + name)
        }
        known = Names(Set(names.compactMap(RecordFolder.upload(named:))))
        mirrors = try RootMirrors(of: folder, workers: workers, on: disks, delays: delays) {
            [known] id in
            known.uploads.withLock { $0.contains(id) }
        }
    }

    /// The uploads that have a record.
    package var uploads: Set<UploadID> { known.uploads.withLock { $0 } }

    package func contains(_ upload: UploadID) -> Bool {
        known.uploads.withLock { $0.contains(upload) }
    }

    /// Uploads with a record that a state has never heard of, nor of some of their shards: it is older than what is on
    /// the disk, and by it those would be removed. What a state lets go it names until it is gone.
    ///
    /// - Parameters:
    ///   - peer: Whose disk it is.
    ///   - present: Shards that are on it.
    /// - Throws: `RebuildError.unreadableRecord`.
    package func missing(
        from state: PinsetState, on peer: PeerID, with present: Set<CID>
    ) throws -> [UploadID] {
        let unknown = uploads.filter { !state.knowsRecord($0) }
        if unknown.isEmpty { return [] }
        let hasDisks = state.hasDisks || mirrors.isInUse
        let holdings = state.holdings(of: peer)
        let stray = present.subtracting(holdings.copies.map(\.shard) + holdings.drops.map(\.shard))
        return try unknown.filter { upload in
            guard let file = try Self.loadIfValid(path(of: upload)) else { return false }
            // Disks may be offline, and records do not name fragments.
            return hasDisks && file.sequence > state.appliedIndex
                || file.shards.contains { stray.contains($0.description.cid) }
        }.sorted()
    }

    /// The uploads whose record was deleted by another program, or is about to be written.
    package func findDeleted() async throws -> Set<UploadID> {
        let expected = uploads
        return try await workers.run { [directory] in
            let names = try FileSystem.loadNames(ifPresent: directory)
            return expected.subtracting(names.compactMap(RecordFolder.upload(named:)))
        }
    }

    /// The uploads whose record is corrupt, missing or unreadable. Saving it again reports the cause.
    package func findCorrupt() async throws -> Set<UploadID> {
        var corrupt: Set<UploadID> = []
        for upload in uploads {
            try Task.checkCancellation()
            if (try? await loadIfValid(upload)) == nil { corrupt.insert(upload) }
        }
        return corrupt
    }

    /// Writes a record and makes it durable.
    package func write(_ record: RootRecordFile) async throws { try await write([record]) }

    /// Writes records with distinct IDs, and makes the small ones durable with one sync on each disk.
    package func write(_ records: [RootRecordFile]) async throws {
        guard let strength = records.map(\.strength).max() else { return }
        let (ids, files) = (records.map(\.upload), records.map { ($0.upload, $0.encoded) })
        known.uploads.withLock { $0.formUnion(ids) }
        try await workers.run { [ownFolder] in try ownFolder.save(files) }
        try await mirrors.save(ids, strength: strength)
    }

    /// Reads the record of an upload.
    ///
    /// - Throws: `IOError`, and why the file is none.
    package func load(_ upload: UploadID) throws -> RootRecordFile {
        try Self.load(path(of: upload))
    }

    /// Returns `nil` for a missing or corrupt record, which the caller replaces or deletes.
    ///
    /// - Throws: `RebuildError.unreadableRecord` after an I/O error, since the record may be intact.
    package func loadIfValid(_ upload: UploadID) async throws -> RootRecordFile? {
        try await workers.run { try Self.loadIfValid(self.path(of: upload)) }
    }

    /// - Throws: `RebuildError` for the first record that is corrupt or cannot be read.
    package func loadAll(besides known: Set<UploadID> = []) throws -> [StoredRootRecord] {
        try uploads.subtracting(known).sorted().map { upload in
            do {
                let status = try FileSystem.loadStatus(path(of: upload))
                let seconds = UInt64(clamping: status?.modifiedSeconds ?? 0)
                let fraction = UInt64(status?.modifiedNanoseconds ?? 0) / 1_000_000
                return StoredRootRecord(
                    file: try load(upload),
                    writtenAt: LogTime(millisecondsSinceEpoch: seconds * 1000 + fraction))
            } catch let error as IOError {
                throw RebuildError.unreadableRecord(error)
            } catch {
                throw RebuildError.badRecord(path: path(of: upload), cause: "\(error)")
            }
        }
    }

    /// The intact records of a directory that no daemon uses, from after a position in the log.
    package static func load(after index: LogIndex, in dataDirectory: String) throws
        -> [RootRecordFile]
    {
        let folder = RecordFolder(in: dataDirectory)
        return try folder.loadIDs().sorted().compactMap { id in
            try folder.loadIfValid(id).flatMap { $0.sequence > index ? $0 : nil }
        }
    }

    /// Moves in the records of another peer's folder that are missing, corrupt or older here. The
    /// others stay in that folder.
    package func adoptNewer(in folder: String) throws {
        for name in try FileSystem.loadNames(ifPresent: folder) {
            guard let upload = RecordFolder.upload(named: name) else { continue }
            let (source, target) = (folder + "/" + name, path(of: upload))
            if contains(upload) {
                guard let offered = try Self.loadIfValid(source) else { continue }
                if let own = try Self.loadIfValid(target), own.sequence >= offered.sequence {
                    continue
                }
            }
            try FileSystem.rename(source, to: target)
            known.uploads.withLock { _ = $0.insert(upload) }
        }
        try FileSystem.synchronizeDirectory(directory)
    }

    private static func load(_ path: String) throws -> RootRecordFile {
        try RootRecordFile(
            decoding: try FileSystem.loadFile(path, byteLimit: RootRecordFile.byteLimit))
    }

    private static func loadIfValid(_ path: String) throws -> RootRecordFile? {
        do {
            return try load(path)
        } catch let error as IOError where !error.isNotFound {
            throw RebuildError.unreadableRecord(error)
        } catch {
            return nil
        }
    }

    /// Removes the record of an upload, if there is one.
    package func remove(_ upload: UploadID) async throws {
        guard known.uploads.withLock({ $0.remove(upload) }) != nil else { return }
        try await workers.run { [ownFolder] in try ownFolder.remove(upload) }
        await mirrors.update([upload])
    }

    /// Links every intact record into `unknown/roots`.
    package func preserve() throws {
        for upload in uploads {
            guard let file = try Self.loadIfValid(path(of: upload)),
                let target = try ownFolder.keptPath(for: file)
            else { continue }
            try ownFolder.release(upload)
            try FileSystem.removeFile(target)
            try FileSystem.link(path(of: upload), as: target)
        }
        try FileSystem.synchronizeDirectory(ownFolder.keptFolder)
    }

    /// Moves records to `unknown/roots`, which must exist.
    package func setAside(_ uploads: [UploadID]) throws {
        for upload in uploads {
            try ownFolder.release(upload)
            if try Self.loadIfValid(path(of: upload)) == nil {
                try FileSystem.rename(
                    path(of: upload), to: "\(ownFolder.keptFolder)/\(upload).corrupt")
            }
            try ownFolder.discard(upload, isOwn: false)
            known.uploads.withLock { _ = $0.remove(upload) }
        }
        try FileSystem.synchronizeDirectory(directory)
    }

    package func path(of upload: UploadID) -> String {
        directory + "/\(upload)" + Self.suffix
    }
}

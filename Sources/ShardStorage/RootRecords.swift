import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Synchronization

/// A root record and the modification time of its file, which dates a record without a sequence.
package struct StoredRootRecord: Sendable {
    package var file: RootRecordFile
    package var writtenAt: LogTime
}

/// The directory of root records, one file per committed upload.
package final class RootRecords: Sendable {
    private static let suffix = ".car"

    private let directory: String
    private let workers: WorkerPool
    private let known: Mutex<Set<UploadID>>

    /// Opens the directory, and removes records whose writing was cut short.
    package init(dataDirectory: String, workers: WorkerPool) throws {
        directory = dataDirectory + "/roots"
        self.workers = workers
        try FileSystem.makeDirectory(directory)
        let names = try Directory(directory).loadNames().map { String(decoding: $0, as: UTF8.self) }
        for name in names where name.hasSuffix(Self.suffix + FileSystem.unfinishedSuffix) {
            try FileSystem.removeFile(directory + "/" + name)
        }
        let uploads = names.compactMap { name in
            name.hasSuffix(Self.suffix) ? UploadID(name.dropLast(Self.suffix.count)) : nil
        }
        known = Mutex(Set(uploads))
    }

    /// The uploads that have a record.
    package var uploads: Set<UploadID> { known.withLock { $0 } }

    package func contains(_ upload: UploadID) -> Bool { known.withLock { $0.contains(upload) } }

    /// Uploads with a record that a state has never heard of, nor of some of their shards: it is older than what is on
    /// the disk, and by it those would be removed. What a state lets go it names until it is gone.
    ///
    /// - Parameters:
    ///   - peer: Whose disk it is.
    ///   - present: Shards that are on it.
    package func missing(
        from state: PinsetState, on peer: PeerID, with present: Set<CID>
    ) -> [UploadID] {
        let unknown = uploads.filter { !state.knows($0) }
        if unknown.isEmpty { return [] }
        let holdings = state.holdings(of: peer)
        let stray = present.subtracting(holdings.copies.map(\.shard) + holdings.drops.map(\.shard))
        return unknown.filter { upload in
            // No root can be made of one that cannot be read.
            (try? load(upload))?.shards.contains { stray.contains($0.description.cid) } ?? false
        }.sorted()
    }

    /// Writes a record and makes it durable.
    package func write(_ record: RootRecordFile) async throws {
        let path = path(of: record.upload)
        let bytes = record.encoded
        known.withLock { _ = $0.insert(record.upload) }
        try await workers.run { try FileSystem.saveFile(path, bytes) }
    }

    /// Reads the record of an upload.
    ///
    /// - Throws: `IOError`, and why the file is none.
    package func load(_ upload: UploadID) throws -> RootRecordFile {
        try RootRecordFile(
            decoding: try FileSystem.loadFile(path(of: upload), byteLimit: RootRecordFile.byteLimit)
        )
    }

    /// Returns `nil` for a missing or corrupt record, which the caller replaces or deletes.
    package func loadIfValid(_ upload: UploadID) async -> RootRecordFile? {
        try? await workers.run { try self.load(upload) }
    }

    /// - Throws: `RebuildError.badRecord` for the first unreadable record.
    package func loadAll() throws -> [StoredRootRecord] {
        try uploads.sorted().map { upload in
            do {
                let status = try FileSystem.loadStatus(path(of: upload))
                let seconds = UInt64(clamping: status?.modifiedSeconds ?? 0)
                let fraction = UInt64(status?.modifiedNanoseconds ?? 0) / 1_000_000
                return StoredRootRecord(
                    file: try load(upload),
                    writtenAt: LogTime(millisecondsSinceEpoch: seconds * 1000 + fraction))
            } catch {
                throw RebuildError.badRecord(path: path(of: upload), cause: "\(error)")
            }
        }
    }

    /// Removes the record of an upload, if there is one.
    package func remove(_ upload: UploadID) async throws {
        guard known.withLock({ $0.remove(upload) }) != nil else { return }
        let path = path(of: upload)
        _ = try await workers.run { try FileSystem.removeFile(path) }
    }

    /// Moves records to another folder of the same disk.
    package func setAside(_ uploads: [UploadID], in folder: String) throws {
        for upload in uploads {
            try FileSystem.rename(path(of: upload), to: "\(folder)/\(upload)" + Self.suffix)
            known.withLock { _ = $0.remove(upload) }
        }
        try FileSystem.synchronizeDirectory(folder)
        try FileSystem.synchronizeDirectory(directory)
    }

    package func path(of upload: UploadID) -> String {
        directory + "/\(upload)" + Self.suffix
    }
}

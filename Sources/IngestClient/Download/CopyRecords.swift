import FileImport
import Glibc
import Importer
import Multiformats
import PosixIO
import Spill
import Synchronization

/// Remembers which files of a local copy were equal to stored ones, and the directory nodes that
/// were compared, so that the next comparison reads neither again (RFC 0044).
///
/// It is a cache: after any error it warns, and the command continues without it.
final class CopyRecords: Sendable {
    /// Unchecked, because its objects never leave the lock.
    private struct State: @unchecked Sendable {
        var earlier: RecordFile?
        var new: RecordFile.Writer?
        /// The files that are too young for a stamp, each with the status that it must still have.
        var unstamped = RecordLog(bufferByteCount: 1 << 20)
        var hasUnstamped = false
    }

    /// `FileStamp` refuses a younger file.
    private static let settlingTime = Duration.milliseconds(120)
    private static let lifetime = Duration.seconds(180 * 86_400)

    private let notify: NoticeHandler
    /// A lock, because entries are visited concurrently. `nil` after an error.
    private let state = Mutex<State?>(nil)
    private let firstMissingPath = Mutex<RawPath?>(nil)

    /// A file that this run has written, but that `save` did not find.
    var missingPath: RawPath? { firstMissingPath.withLock(\.self) }

    /// - Parameter copy: The absolute path of the local directory.
    init(of copy: [UInt8], home: String, notify: @escaping NoticeHandler) {
        self.notify = notify
        state.withLock { $0 = State() }
        update { state in
            let path = try RecordFile.path(for: copy, in: home)
            state.earlier = try RecordFile(path)
            state.new = try RecordFile.Writer(path)
        }
    }

    // MARK: Directories

    func directoryNode(_ cid: CID) -> [UInt8]? {
        let block = update { try $0.earlier?.value(for: SpillKey(hashing: cid.bytes)) } ?? nil
        // A record that does not match its CID is as good as none.
        return block.flatMap { block in
            (try? block.withUnsafeBytes { try BlockVerifier().verify(cid, $0) }) == true
                ? block : nil
        }
    }

    func keep(directoryNode item: UnixFSItem) {
        update { try Self.add(SpillKey(hashing: item.cid.bytes), item.block, to: &$0) }
    }

    // MARK: Files

    /// Whether a file has not changed since it had the content and attributes of `cid`.
    func isUnchanged(_ path: [[UInt8]], _ cid: CID, _ status: FileStatus) -> Bool {
        guard let stamp = FileStamp(status) else { return false }
        return update { state in
            let key = try Self.key(path, cid, stamp)
            guard try state.earlier?.value(for: key) != nil else { return false }
            try Self.add(key, [], to: &state)
            return true
        } ?? false
    }

    /// - Parameter stamp: From before the file was read.
    func keep(_ path: [[UInt8]], _ cid: CID, _ stamp: FileStamp) {
        update { try Self.add(Self.key(path, cid, stamp), [], to: &$0) }
    }

    /// Notes a file that this run has written. It is stamped once it has its final name.
    func stampLater(_ path: [[UInt8]], _ item: UnixFSItem, _ status: FileStatus) {
        guard item.metadata.matches(status) else { return }
        var record: [UInt8] = []
        record.appendPath(path)
        record.append(item.cid)
        record.appendRun(Self.identity(status))
        update { state in
            try state.unstamped.append(record)
            state.hasUnstamped = true
        }
    }

    /// Stamps the written files, and replaces the earlier records.
    ///
    /// - Parameter isComplete: Whether the run visited all entries. Otherwise earlier records stay.
    func save(stamping root: Directory, _ streams: Streams, isComplete: Bool) async {
        if update({ $0.hasUnstamped }) == true {
            // The last rename may have just changed a time. A cancelled run stamps what it can.
            try? await Task.sleep(for: Self.settlingTime)
        }
        for index in 0..<(update({ $0.unstamped.batchCount }) ?? 0) where !Task.isCancelled {
            let records = update { try $0.unstamped.batch(index) } ?? []
            let parts = stride(from: 0, to: records.count, by: 32).map { records[$0...].prefix(32) }
            // A file without a stamp is only read again.
            try? await streams.slots(nil).forEach(parts) { part in
                try await streams.onDisk {
                    for record in part { try? self.stamp(record, in: root) }
                }
            }
        }
        update { state in
            // No record may reach the disk before the content that it vouches for.
            try streams.copySync.flush()
            if !isComplete, let earlier = state.earlier {
                try earlier.forEachUnreplaced { try state.new?.add($0, $1) }
            }
            try state.new?.commit(pruningAfter: Self.lifetime)
        }
    }

    private func stamp(_ record: [UInt8], in root: Directory) throws {
        try record.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            let path = try cursor.path()
            let cid = try cursor.cid()
            guard let status = try root.loadStatus(RawPath(names: path).bytes) else {
                return firstMissingPath.withLock { $0 = $0 ?? RawPath(names: path) }
            }
            guard try Self.identity(status) == cursor.run(), let stamp = FileStamp(status)
            else { return }
            keep(path, cid, stamp)
        }
    }

    @discardableResult
    private func update<Value>(_ body: (inout State) throws -> Value) -> Value? {
        state.withLock { state in
            guard state != nil else { return nil }
            do {
                return try body(&state!)
            } catch {
                notify("warning: \(error); the next comparison of this copy reads its files again")
                state = nil
                return nil
            }
        }
    }

    private static func add(_ key: SpillKey, _ value: [UInt8], to state: inout State) throws {
        try state.earlier?.noteReplaced(key)
        try state.new?.add(key, value)
    }

    private static func key(_ path: [[UInt8]], _ cid: CID, _ stamp: FileStamp) throws -> SpillKey {
        var bytes: [UInt8] = [0xFF]
        bytes.appendPath(path)
        bytes.appendRun(cid.asV1.bytes)
        return try SpillKey(hashing: bytes + stamp.bytes)
    }

    /// What a rename leaves as it is, and a write or a replacement does not.
    private static func identity(_ status: FileStatus) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendNumber(status.inode)
        bytes.appendNumber(UInt64(status.byteCount))
        bytes.appendNumber(UInt64(status.permissions))
        bytes.appendNumber(UInt64(bitPattern: status.modifiedSeconds))
        bytes.appendNumber(UInt64(status.modifiedNanoseconds))
        return bytes
    }
}

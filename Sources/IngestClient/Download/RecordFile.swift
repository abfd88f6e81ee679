import FileImport
import Glibc
import Multiformats
import PosixIO
import Spill

/// A file of values by key: each record is a 32-byte key, a 4-byte length and the value.
///
/// It needs no checksum, because keys are hashes of what they state, and values are verified.
final class RecordFile {
    /// Writes a new file, which replaces the old one on `commit`.
    final class Writer {
        private let path: String
        private let file: FileDescriptor
        private var pending: [UInt8] = []
        private var isCommitted = false

        init(_ path: String) throws {
            self.path = path
            try FileSystem.makeDirectory(FileSystem.directory(of: path), permissions: 0o700)
            let tag = String(decoding: PartialName.randomTag, as: UTF8.self)
            file = try FileDescriptor("\(path).\(tag)", for: .create, permissions: 0o600)
        }

        deinit {
            // What cannot be removed now is pruned later.
            if !isCommitted { _ = try? FileSystem.removeFile(file.path) }
        }

        func add(_ key: SpillKey, _ value: [UInt8]) throws {
            for word in [key.word0, key.word1, key.word2, key.word3] {
                withUnsafeBytes(of: word.bigEndian) { pending += $0 }
            }
            withUnsafeBytes(of: UInt32(value.count).bigEndian) { pending += $0 }
            pending += value
            if pending.count >= RecordFile.bufferByteCount { try flush() }
        }

        /// - Parameter lifetime: The files of other copies are removed if they are older.
        func commit(pruningAfter lifetime: Duration) throws {
            try flush()
            try file.checkClose()
            try FileSystem.rename(file.path, to: path)
            isCommitted = true
            try RecordFile.prune(FileSystem.directory(of: path), olderThan: lifetime)
        }

        private func flush() throws {
            try pending.withUnsafeBytes { try file.writeAll($0) }
            pending.removeAll(keepingCapacity: true)
        }
    }

    private static let keyByteCount = 32
    private static let headByteCount = keyByteCount + 4
    private static let bufferByteCount = 1 << 20
    /// An entry of the index is an offset, a length and this flag.
    private static let replaced: UInt64 = 1
    private static let lengthBitCount = 22

    private let file: FileDescriptor
    private let index = SpillTable(
        scratch: ImportWorkshop.makeScratch(), seed: UInt64.random(in: 0...UInt64.max))

    /// The files are spread over folders, so that pruning one costs little.
    static func path(for copy: [UInt8], in home: String) throws -> String {
        let name = try StateFile.name(for: ["1", RawPath(bytes: copy).encoded])
        return "\(home)/\(name.prefix(2))/\(name)"
    }

    /// Indexes the records up to the first that is cut off; `nil` if there is no file.
    init?(_ path: String) throws {
        guard let status = try FileSystem.loadStatus(path) else { return nil }
        file = try FileDescriptor(path, for: .read)
        var offset = 0
        var buffer: ArraySlice<UInt8> = []
        while offset + Self.headByteCount <= status.byteCount {
            if buffer.count < Self.headByteCount {
                let count = min(Self.bufferByteCount, status.byteCount - offset)
                buffer = try file.readAll(count: count, at: offset)[...]
            }
            let key = buffer.prefix(Self.keyByteCount).withUnsafeBytes { SpillKey($0) }
            let byteCount = buffer.prefix(Self.headByteCount).suffix(4).reduce(0) {
                $0 << 8 | Int($1)
            }
            offset += Self.headByteCount
            guard byteCount <= CARReader.maximumBlockByteCount,
                offset + byteCount <= status.byteCount
            else { break }
            try index.insert(key, UInt64(offset << Self.lengthBitCount | byteCount) << 1)
            offset += byteCount
            buffer = buffer.dropFirst(Self.headByteCount + byteCount)
        }
    }

    func value(for key: SpillKey) throws -> [UInt8]? { try index.lookup(key).map(read) }

    func noteReplaced(_ key: SpillKey) throws {
        if let entry = try index.lookup(key) { try index.insert(key, entry | Self.replaced) }
    }

    func forEachUnreplaced(_ body: (SpillKey, [UInt8]) throws -> Void) throws {
        try index.forEachSorted { key, entry in
            if entry & Self.replaced == 0 { try body(key, read(entry)) }
        }
    }

    private func read(_ entry: UInt64) throws -> [UInt8] {
        let place = Int(entry >> 1)
        return try file.readAll(
            count: place & (1 << Self.lengthBitCount - 1), at: place >> Self.lengthBitCount)
    }

    private static func prune(_ folder: String, olderThan lifetime: Duration) throws {
        let directory = try Directory(folder)
        for name in try directory.loadNames() {
            guard let status = try directory.loadStatus(name),
                Int64(time(nil)) - status.modifiedSeconds > lifetime.components.seconds
            else { continue }
            try directory.removeTree(name)
        }
    }
}

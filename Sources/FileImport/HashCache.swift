import Glibc
import Importer
import Multiformats
import PosixIO
import Synchronization

/// The on-disk record of the root of each file in the latest import of a source.
///
/// The file is a sequence of frames: a 4-byte length, a SHA-256 checksum and a payload. The first
/// frame holds the import's root and is padded; the last is empty. The others hold records in the
/// order of the walk, so reading and writing are sequential and need constant memory.
package struct HashCache: Sendable {
    static let headerByteCount = 256
    static let frameHeadByteCount = 36
    private static let frameByteLimit = 1 << 20
    private static let formatVersion = 1
    private static let lifetimeSeconds: Int64 = 180 * 86_400
    private static let hasPruned = Atomic(false)

    private let home: String
    private var identity: [UInt8]
    /// The directory that names the cache of the dataset's latest import, whatever its path was.
    private let datasetDirectory: String?
    /// Whether this is the cache of another path.
    private(set) var isBorrowed = false
    private let treeNumbers: [[UInt8]: Int]

    /// `$XDG_CACHE_HOME/ingest-cli/hashes`, or `nil` without a home directory.
    package static var defaultHome: String? { ClientDirectory.cache.map { $0 + "/hashes" } }

    /// - Parameter dataset: Identifies the destination, if it has a name.
    package init(_ input: AddInput, _ options: ImportOptions, home: String, dataset: String? = nil)
        throws
    {
        var bytes = Array("\(Self.formatVersion) \(options)".utf8)
        datasetDirectory = try dataset.map {
            try Self.directory(for: Self.digest(Array("dataset \($0)\0".utf8) + bytes), in: home)
        }
        for path in try input.absolutePaths() {
            let names = path.split(separator: "/").filter { $0 != "." }
            bytes.appendRun(Array(names.joined(separator: "/").utf8))
        }
        identity = try Self.digest(bytes)
        self.home = home
        treeNumbers = Dictionary(zip(input.trees.map(\.name), 0...)) { first, _ in first }
    }

    var directory: String { Self.directory(for: identity, in: home) }
    var path: String { directory + "/files" }
    var nodesPath: String { directory + "/nodes" }
    var journalPath: String { directory + "/journal" }

    /// This cache, or that of the dataset's latest import if this path has none. The next snapshot
    /// of a file system has a new path, and the same inodes and times.
    var readable: HashCache {
        // A cache that cannot be found or read only costs the time to hash every file.
        guard let datasetDirectory, (try? FileSystem.loadStatus(path)) == nil,
            let latest = try? FileSystem.loadFile(datasetDirectory + "/latest", byteLimit: 32)
        else { return self }
        var other = self
        other.identity = latest
        other.isBorrowed = true
        return other
    }

    /// Offers this cache to the dataset's next import from another path.
    func publish() throws {
        guard let datasetDirectory else { return }
        try FileSystem.makeDirectory(datasetDirectory, permissions: 0o700, isDurable: false)
        let latest = datasetDirectory + "/latest"
        try FileDescriptor(latest, for: .createOrUpdate, permissions: 0o600)
            .writeAll(identity, at: 0)
        try FileSystem.touch(datasetDirectory)
    }

    /// Keys sort bytewise in the order of the walk.
    func key(of path: ImportPath) -> [UInt8] {
        let number = treeNumbers.count == 1 ? 0 : path.components.first.flatMap { treeNumbers[$0] }
        var key: [UInt8] = []
        key.reserveCapacity(128)
        withUnsafeBytes(of: UInt32(number ?? 0).bigEndian) { key.append(contentsOf: $0) }
        for name in path.components.dropFirst() {
            key.append(0)
            key.append(contentsOf: name)
        }
        return key
    }

    /// The checksum covers the identity, so the cache of another source or profile is invalid.
    func frameHead(_ payload: [UInt8]) throws -> [UInt8] {
        let length = withUnsafeBytes(of: UInt32(payload.count).bigEndian) { Array($0) }
        return try length + Self.digest(identity + payload)
    }

    /// The verified payload of a frame.
    func readFrame(of file: FileDescriptor, at offset: Int) throws -> [UInt8] {
        let head = try file.readAll(count: Self.frameHeadByteCount, at: offset)
        let byteCount = head.prefix(4).reduce(0) { $0 << 8 | Int($1) }
        guard byteCount <= Self.frameByteLimit else { throw ByteCursorError() }
        let payload = try file.readAll(count: byteCount, at: offset + head.count)
        guard try frameHead(payload) == head else { throw ByteCursorError() }
        return payload
    }

    /// Removes the caches that have not been written for half a year, once per process.
    func pruneOthers() throws {
        guard !Self.hasPruned.exchange(true, ordering: .relaxed) else { return }
        let (parent, now) = (try Directory(home), Int64(time(nil)))
        for name in try parent.loadNames() {
            guard let status = try parent.loadStatus(name),
                now - status.modifiedSeconds > Self.lifetimeSeconds
            else { continue }
            try FileSystem.removeTree("\(home)/\(String(decoding: name, as: UTF8.self))")
        }
    }

    private static func directory(for identity: [UInt8], in home: String) -> String {
        "\(home)/\(Hexadecimal.text(identity.prefix(16)))"
    }

    private static func digest(_ bytes: [UInt8]) throws -> [UInt8] {
        try bytes.withUnsafeBytes { try BlockHasher(.sha2_256).digest($0) }
    }
}

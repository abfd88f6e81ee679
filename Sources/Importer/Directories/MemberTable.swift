import Multiformats
import Spill

/// What the tree of a tar or zip archive holds, and what it lacks.
package struct UnpackedTotals: Equatable, Sendable {
    package static let skippedPathLimit = 1000

    /// A hard link counts as another file, and a replaced file does not count.
    package var contentByteCount: UInt64 = 0
    /// Whether blocks were emitted for a member that a later one replaced.
    package var hasReplacedMembers = false
    /// Devices, FIFOs and sockets.
    package var skippedCount = 0
    /// The first `skippedPathLimit` of those.
    package var skippedPaths: [String] = []
    package var warnings = EntryWarnings()

    package init() {}
}

/// Holds the members of an archive until its end, because any later member may replace an earlier one
/// or link to it. They then enter the tree depth first, so each directory is built once.
///
/// Memory does not depend on the number of members.
final class MemberTable {
    enum Value {
        case directory(EntryMetadata)
        /// A file or symlink.
        case leaf(EntryKind, Subtree)
        case special
    }

    /// Each name may be a directory that is built in the step.
    private static let namesPerStep = 1000

    private let scratch: any ScratchSpace
    private var sorted: SortedRecords?
    private var following: (key: [UInt8], value: Value)?
    private var cumulativeByteCount: UInt64 = 0
    /// Each record is a path key, a sequence number and a value.
    private let sorter: ExternalSorter
    /// For hard links: the hash of a path key, to the offset and length of its latest value.
    private let latest: SpillTable
    private var values: (any ScratchFile)?
    private let hasher: BlockHasher
    var totals = UnpackedTotals()

    init(scratch: any ScratchSpace, limits: DirectoryLimits) throws(ImportError) {
        self.scratch = scratch
        // A quarter of the memory must hold the longest path.
        sorter = ExternalSorter(
            scratch: scratch,
            memoryByteLimit: max(limits.sorterByteCount, 8 * ImportPath.maximumByteCount))
        latest = SpillTable(
            scratch: scratch, memoryEntryLimit: limits.spilledNameCount, filterByteLimit: 4 << 20)
        do {
            hasher = try BlockHasher(.sha2_256)
        } catch {
            throw .hash(error)
        }
    }

    func add(_ value: Value, at path: ImportPath) throws(ImportError) {
        try reportingScratch {
            let (key, encoded) = (Self.key(path), Self.encode(value))
            let file = try values ?? scratch.makeFile()
            values = file
            let offset = try encoded.withUnsafeBytes { try file.append($0) }
            try latest.insert(hash(key), offset << 16 | UInt64(encoded.count))
            var record = key
            withUnsafeBytes(of: UInt64(sorter.count).bigEndian) { record += $0 }
            record += encoded
            try record.withUnsafeBytes(sorter.add)
        }
    }

    func addHardLink(at path: ImportPath, to target: ImportPath) throws(ImportError) {
        let value = try reportingScratch { () -> Value? in
            guard let values, let place = try latest.lookup(hash(Self.key(target))) else {
                return nil
            }
            var bytes = [UInt8](repeating: 0, count: Int(place & 0xFFFF))
            try bytes.withUnsafeMutableBytes { try values.read(at: place >> 16, into: $0) }
            return try bytes.withUnsafeBytes(Self.decode)
        }
        switch value {
        case nil, .directory?: throw .hardLinkWithoutFile(path: path.joined, target: target.joined)
        case let value?: try add(value, at: path)
        }
    }

    /// Adds the last member of some more paths to the tree, whose top becomes a directory.
    ///
    /// - Returns: Whether any are left.
    func drainSome(into tree: inout DirectoryTree, emitter: inout BlockEmitter) throws(ImportError)
        -> Bool
    {
        try reportingScratch {
            if sorted == nil {
                try tree.openDirectory(ImportPath(components: []), .none, emitter: &emitter)
                sorted = try sorter.takeSorted()
                following = try read()
            }
            var nameCount = 0
            while nameCount < Self.namesPerStep, let (key, first) = following {
                var value = first
                following = try read()
                while let later = following, later.key == key {
                    switch (value, later.value) {
                    case (.directory, .directory(let metadata)) where metadata.isEmpty: break
                    case (.leaf, _): (value, totals.hasReplacedMembers) = (later.value, true)
                    default: value = later.value
                    }
                    following = try read()
                }
                let path = try ImportPath(components: key.split(separator: 0).map(Array.init))
                if case .leaf(_, let subtree) = value {
                    // Hard links multiply a size at no cost.
                    cumulativeByteCount += subtree.cumulativeByteCount
                    guard cumulativeByteCount < 1 << 62 else { throw ImportError.treeTooLarge }
                }
                try insert(value, at: path, into: &tree, emitter: &emitter)
                nameCount += path.components.count + 1
            }
            return following != nil
        }
    }

    private func read() throws -> (key: [UInt8], value: Value)? {
        guard let record = try sorted?.next() else { return nil }
        var end = 0
        while record[end] != 0 || record[end + 1] != 0 { end += 1 }
        return (Array(record[..<end]), try Self.decode(.init(rebasing: record[(end + 10)...])))
    }

    private func insert(
        _ value: Value, at path: ImportPath, into tree: inout DirectoryTree,
        emitter: inout BlockEmitter
    ) throws(ImportError) {
        switch value {
        case .directory(let metadata): try tree.openDirectory(path, metadata, emitter: &emitter)
        case .leaf(let kind, let subtree):
            try tree.makeRoom(for: path, kind: kind, emitter: &emitter)
            try tree.add(subtree, kind: kind, at: path, emitter: &emitter)
            totals.contentByteCount += subtree.fileByteCount
        case .special:
            let parent = try ImportPath(components: path.components.dropLast())
            try tree.openDirectory(parent, .none, emitter: &emitter)
            totals.skippedCount += 1
            guard totals.skippedCount <= UnpackedTotals.skippedPathLimit else { return }
            totals.skippedPaths.append(String(decoding: path.joined.prefix(1024), as: UTF8.self))
        }
    }

    // MARK: Records

    /// No name is empty or has a NUL, so keys sort depth first and end at their first two NULs.
    private static func key(_ path: ImportPath) -> [UInt8] {
        Array(path.components.joined(separator: [0])) + [0, 0]
    }

    private func hash(_ key: [UInt8]) throws -> SpillKey {
        try hasher.cid(version: .v1, codec: .raw, key).withDigest { SpillKey($0) }
    }

    private static let specialTag: UInt8 = 0xFF

    private static func encode(_ value: Value) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(64)
        switch value {
        case .special: bytes.append(specialTag)
        case .directory(let metadata):
            bytes.append(EntryKind.directory.rawValue)
            metadata.append(to: &bytes)
        case .leaf(let kind, let subtree):
            bytes.append(kind.rawValue)
            bytes.append(subtree.cid)
            bytes.appendNumber(subtree.cumulativeByteCount)
            bytes.appendNumber(subtree.fileByteCount)
        }
        return bytes
    }

    private static func decode(_ bytes: UnsafeRawBufferPointer) throws -> Value {
        var cursor = ByteCursor(bytes)
        guard let kind = EntryKind(rawValue: try cursor.byte()) else { return .special }
        if kind == .directory { return .directory(try EntryMetadata(&cursor)) }
        return .leaf(
            kind,
            Subtree(
                cid: try cursor.cid(), cumulativeByteCount: try cursor.number(),
                fileByteCount: try cursor.number()))
    }
}

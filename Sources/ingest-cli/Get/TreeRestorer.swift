import Glibc
import Importer
import IngestClient
import Multiformats
import PosixIO

/// Where blocks come from, verified, for whoever asks depth first.
protocol BlockSupply {
    func block(_ cid: CID) async throws -> [UInt8]
}

/// Writes UnixFS content to disk while its blocks arrive.
///
/// Nothing leaves the directory it is given: names are single components, everything is reached
/// from open directories, and symlinks are made but never followed.
final class TreeRestorer {
    private struct Frame {
        let cid: CID
        let directory: Directory
        var walk: DirectoryWalk
        let mode: UInt32?
        let mtime: UnixFSTime?
        /// The way from the target to a directory that was there before, where others may look: what is made in it
        /// has another name until all is complete.
        let shared: [[UInt8]]?
    }

    /// Something in a directory that was there before.
    private struct Arrival {
        /// From the target to that directory; one that is open for each would be too many.
        let way: [[UInt8]]
        let temporary: [UInt8]
        let name: [UInt8]
    }

    private let source: any BlockSupply
    /// What gets its name when all is complete, and is removed on failure.
    private var arrivals: [Arrival] = []
    private(set) var fileCount = 0
    private(set) var byteCount = 0

    init(_ source: any BlockSupply) { self.source = source }

    /// Writes what `cid` names into `parent` under `name`, which must be free.
    ///
    /// - Parameter block: The first block.
    func restore(
        _ cid: CID, _ block: [UInt8], as name: [UInt8], in parent: Directory
    ) async throws {
        try await arriving(in: parent) {
            var frames: [Frame] = []
            try await make(cid, block, try arrive([], name, in: parent), in: parent, &frames)
            try await fill(&frames)
        }
    }

    /// Writes the entries of a directory into one that exists.
    func restoreEntries(_ cid: CID, _ block: [UInt8], into directory: Directory) async throws {
        try await arriving(in: directory) {
            var frames = [
                Frame(
                    cid: cid, directory: directory, walk: try Self.walk(cid, block), mode: nil,
                    mtime: nil, shared: [])
            ]
            try await fill(&frames)
        }
    }

    /// Gives all that was made its name, or removes it.
    private func arriving(in target: Directory, _ body: () async throws -> Void) async throws {
        do {
            try await body()
            for arrival in arrivals {
                try target.openDirectory(at: arrival.way).rename(
                    arrival.temporary, to: arrival.name)
            }
        } catch {
            try removeArrivals(from: target, after: error)
            throw error
        }
    }

    /// - Returns: The name under which an entry is made.
    private func arrive(
        _ way: [[UInt8]], _ name: [UInt8], in directory: Directory
    ) throws -> [UInt8] {
        try directory.checkIsFree(name)
        let temporary = Destination.temporaryName()
        arrivals.append(Arrival(way: way, temporary: temporary, name: name))
        return temporary
    }

    /// Writes the bytes of a file as they come.
    func stream(
        _ cid: CID, _ block: [UInt8], _ write: (UnsafeRawBufferPointer) throws -> Void
    ) async throws {
        var walk = try FileWalk(root: cid)
        // A dag-pb leaf is asked for before it is announced, so its block is here already.
        var held = (cid: cid, block: block)
        while true {
            switch try walk.next() {
            case .needBlock(let wanted):
                if wanted != held.cid { held = (wanted, try await source.block(wanted)) }
                try held.block.withUnsafeBytes { try walk.supply($0, for: wanted) }
            case .leaf(let leaf):
                if leaf.cid != held.cid { held = (leaf.cid, try await source.block(leaf.cid)) }
                try held.block.withUnsafeBytes { bytes in
                    let wanted = try leaf.wantedRange(in: bytes)
                    byteCount += wanted.count
                    try write(UnsafeRawBufferPointer(rebasing: bytes[wanted]))
                }
            case .inlineData(let bytes):
                byteCount += bytes.count
                try bytes.withUnsafeBytes { try write($0) }
            case .done:
                fileCount += 1
                return
            }
        }
    }

    // MARK: Entries

    private func fill(_ frames: inout [Frame]) async throws {
        while let last = frames.indices.last {
            switch try frames[last].walk.next() {
            case .needBlock(let cid):
                let block = try await source.block(cid)
                try block.withUnsafeBytes { try frames[last].walk.supply($0, for: cid) }
            case .entry(let entry):
                guard PathSafety.isComponent(entry.name) else {
                    throw VerificationError.badEntryName(
                        directory: frames[last].cid, name: entry.name)
                }
                try await add(entry, &frames)
            case .done:
                let frame = frames.removeLast()
                try frame.directory.file.apply(mode: frame.mode, mtime: frame.mtime)
            }
        }
    }

    private func add(_ entry: DirectoryEntry, _ frames: inout [Frame]) async throws {
        let frame = frames[frames.count - 1]
        let block = try await source.block(entry.cid)
        var name = entry.name
        if let way = frame.shared {
            if try Self.node(entry.cid, block).isDirectory,
                try frame.directory.loadStatus(name) != nil
            {
                return frames.append(
                    Frame(
                        cid: entry.cid, directory: try frame.directory.openDirectory(name),
                        walk: try Self.walk(entry.cid, block), mode: nil, mtime: nil,
                        shared: way + [name]))
            }
            name = try arrive(way, name, in: frame.directory)
        }
        try await make(entry.cid, block, name, in: frame.directory, &frames)
    }

    /// Makes a file or symlink, or a directory whose entries are still to come.
    private func make(
        _ cid: CID, _ block: [UInt8], _ name: [UInt8], in parent: Directory,
        _ frames: inout [Frame]
    ) async throws {
        let node = try Self.node(cid, block)
        switch node.type {
        case .file, .raw:
            let file = try parent.createFile(name)
            var offset = 0
            try await stream(cid, block) { bytes in
                try file.writeAll(bytes, at: offset)
                offset += bytes.count
            }
            try file.apply(mode: node.mode, mtime: node.mtime)
        case .symlink:
            try parent.createSymlink(name, target: Array(block[node.payload]))
            if let mtime = node.mtime { try parent.setModified(mtime, of: name) }
            fileCount += 1
        case .directory, .hamtShard:
            try parent.createDirectory(name)
            frames.append(
                Frame(
                    cid: cid, directory: try parent.openDirectory(name),
                    walk: try Self.walk(cid, block),
                    mode: node.mode, mtime: node.mtime, shared: nil))
        case .metadata:
            throw CommandOutcome(
                .local, "\(cid) is a UnixFS metadata node and cannot be saved as a file")
        }
    }

    static func node(_ cid: CID, _ block: [UInt8]) throws -> UnixFSNode {
        do {
            return try block.withUnsafeBytes { try UnixFSNode(cid: cid, block: $0) }
        } catch {
            throw CommandOutcome(
                .local, "\(cid) is not a file or directory: \(error); download it with --format car"
            )
        }
    }

    private static func walk(_ cid: CID, _ block: [UInt8]) throws -> DirectoryWalk {
        var walk = DirectoryWalk(root: cid)
        // A CID that holds its block asks for none: the first step is the first entry already.
        if cid.identityData == nil, case .needBlock = try walk.next() {
            try block.withUnsafeBytes { try walk.supply($0, for: cid) }
        }
        return walk
    }

    // MARK: What is not complete

    private func removeArrivals(from target: Directory, after error: any Error) throws {
        defer { arrivals = [] }
        // Those that have their names already are complete.
        for arrival in arrivals {
            do {
                try target.openDirectory(at: arrival.way).removeTree(arrival.temporary)
            } catch let removal {
                throw CommandOutcome(
                    CommandOutcome(error).code,
                    "\(CommandOutcome(error).message ?? "interrupted"); partial files could not be "
                        + "removed (\(removal)): delete the .ingest-* entries in \(target.file.path)"
                )
            }
        }
    }
}

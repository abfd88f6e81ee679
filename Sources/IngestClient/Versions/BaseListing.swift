import Importer
import Multiformats
import Spill

/// Looks paths up in a base. Each directory is downloaded once, when it is first needed.
final class BaseListing {
    private let root: CID
    private let scratch: any ScratchSpace
    private let blocks: BlockPrefetch
    private let hasher: BlockHasher
    /// (directory CID, name) -> offset and length of the entry's CID in `cids`.
    private let entries: SpillTable
    private lazy var cids = Result { try scratch.makeFile() }
    private var lastDirectory: (names: ArraySlice<[UInt8]>, cid: CID?)?

    init(root: CID, _ client: ServiceClient, scratch: any ScratchSpace) throws {
        self.root = root
        self.scratch = scratch
        blocks = BlockPrefetch(client, in: root)
        hasher = try BlockHasher(.sha2_256)
        entries = SpillTable(scratch: scratch, memoryEntryLimit: 1 << 16)
    }

    /// - Returns: `nil` if the base has no such path.
    func cid(at names: ArraySlice<[UInt8]>) async throws -> CID? {
        guard let name = names.last else { return root }
        if lastDirectory?.names != names.dropLast() {
            let directory = try await cid(at: names.dropLast())
            if let directory { try await load(directory) }
            lastDirectory = (names.dropLast(), directory)
        }
        guard let directory = lastDirectory?.cid,
            let place = try entries.lookup(key(directory, name))
        else { return nil }
        var bytes = [UInt8](repeating: 0, count: Int(place & 0xFF))
        try bytes.withUnsafeMutableBytes { try cids.get().read(at: place >> 8, into: $0) }
        return try CID(bytes: bytes)
    }

    /// The root of the entry at that path, of any kind; `nil` if the base has none.
    func entry(at names: ArraySlice<[UInt8]>) async throws -> (root: HashedFile, isFile: Bool)? {
        guard let cid = try await cid(at: names) else { return nil }
        let item = try UnixFSItem(cid, try await blocks.block(cid, soon: []))
        let root = HashedFile(
            cid: cid, cumulativeByteCount: UInt64(item.cumulativeByteCount),
            fileByteCount: item.node.isFile ? UInt64(item.node.fileByteCount) : 0)
        return (root, item.node.isFile)
    }

    private func load(_ directory: CID) async throws {
        guard directory.codec == .dagPB, try entries.insertIfAbsent(key(directory, []), 0) == nil
        else { return }
        do {
            try await blocks.forEachEntry(of: directory) { entry in
                let offset = try entry.cid.bytes.withUnsafeBytes { try cids.get().append($0) }
                try entries.insert(
                    key(directory, entry.name), offset << 8 | UInt64(entry.cid.byteCount))
            }
        } catch is DAGReadError {
            // In the base this path is not a directory, so it has no entries.
        }
    }

    private func key(_ directory: CID, _ name: [UInt8]) throws -> SpillKey {
        SpillKey(try hasher.cid(version: .v1, codec: .raw, directory.bytes + name).multihashKey32)
    }
}

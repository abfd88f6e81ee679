import Importer
import Multiformats

/// One decoded block of a basic directory or a HAMT.
struct DirectoryNode: Sendable {
    struct Shard: Sendable {
        let cid: CID
        let tsize: UInt64
        let position: HAMTNode.Position
    }

    /// Sorted by name.
    private(set) var entries: [DirectoryEntry] = []
    private(set) var shards: [Shard] = []
    let metadata: EntryMetadata
    /// `nil` for a basic directory.
    let fanout: Int?
    let cumulativeByteCount: UInt64

    var isEmpty: Bool { entries.isEmpty && shards.isEmpty }

    init(_ cid: CID, block: UnsafeRawBufferPointer, at position: HAMTNode.Position) throws {
        let node = try UnixFSNode.read(cid, block)
        metadata = EntryMetadata(mode: node.mode, mtime: node.mtime)
        cumulativeByteCount = node.links.reduce(UInt64(block.count)) { $0.saturating($1.tsize) }
        switch node.type {
        case .directory where position.level == 0:
            fanout = nil
            entries = node.links.map { DirectoryEntry(name: $0.name, cid: $0.cid, tsize: $0.tsize) }
        case .hamtShard:
            fanout = node.fanout
            let slots = try HAMTNode.read(node, cid, block, at: position).slots
            for (slot, link) in zip(slots, node.links) {
                switch slot {
                case .entry(let entry): entries.append(entry)
                case .child(let cid, let position):
                    shards.append(Shard(cid: cid, tsize: link.tsize, position: position))
                }
            }
        default: throw DAGReadError.notADirectory(cid, node.type)
        }
        entries.sort { $0.name.precedes($1.name) }
    }

    func index(of name: [UInt8]) -> Int? {
        let rest = entries.suffix(from: name) { $0.name }
        return rest.first?.name == name ? rest.startIndex : nil
    }

    func shardIndex(covering hash: UInt64) -> Int? {
        shards.firstIndex { $0.position.covers(hash) }
    }
}

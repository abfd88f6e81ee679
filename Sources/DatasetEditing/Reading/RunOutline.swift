import Algorithms
import Multiformats

/// The paths of one node of a run, and the links of a branch.
///
/// A search needs no more, and it takes a small fraction of the memory of a decoded leaf. A cache
/// can thus hold all that writes to random paths of a large draft are checked against.
final class RunOutline: Sendable {
    let cid: CID
    /// Empty in a leaf.
    let children: [CID]
    private let keys: [UInt8]
    /// Where each key begins in `keys`, and where the last one ends.
    private let offsets: [UInt32]

    init(_ cid: CID, _ node: RunNode) {
        var (keys, offsets) = ([UInt8](), [UInt32(0)])
        for path in node.changes.map(\.path) + node.children.map(\.last) {
            keys += path.key
            offsets.append(UInt32(keys.count))
        }
        self.cid = cid
        self.keys = keys
        self.offsets = offsets
        children = node.children.map(\.cid)
    }

    var count: Int { offsets.count - 1 }

    /// Its approximate memory.
    var byteCount: Int {
        256 + keys.capacity + 4 * offsets.capacity + MemoryLayout<CID>.stride * children.count
    }

    func key(at index: Int) -> ArraySlice<UInt8> {
        keys[Int(offsets[index])..<Int(offsets[index + 1])]
    }

    /// The index of the first key that is not below `bound`; `nil` if there is none.
    func index(from bound: [UInt8]) -> Int? {
        let index = (0..<count).partitioningIndex { !key(at: $0).lexicographicallyPrecedes(bound) }
        return index < count ? index : nil
    }
}

/// A run, or one of its leaves.
enum Run: Sendable {
    case stored(RunOutline)
    case staged([PathChange])
}

/// The place of a change in a run.
struct RunPosition: Sendable {
    let leaf: Run
    let index: Int

    var path: EditPath {
        switch leaf {
        case .stored(let outline): EditPath(key: Array(outline.key(at: index)))
        case .staged(let changes): changes[index].path
        }
    }
}

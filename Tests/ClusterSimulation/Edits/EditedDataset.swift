import Multiformats
import Pinset
import ShardPlanner

/// A directory whose paths are numbers and whose files have one block.
typealias FileTree = [Int: Block]

enum FileChange: Equatable {
    case put(Block)
    case remove

    var file: Block? { if case .put(let block) = self { block } else { nil } }
}

typealias FileChanges = [Int: FileChange]

extension FileTree {
    func applying(_ changes: FileChanges) -> FileTree {
        changes.reduce(into: self) { $0[$1.key] = $1.value.file }
    }
}

extension Sequence<FileChanges> {
    /// Later changes win.
    var combined: FileChanges { reduce([:]) { $0.merging($1) { $1 } } }
}

/// One change that a client requests.
struct EditRequest {
    let id: UInt64
    let path: Int
    let change: FileChange
    /// The path must not exist.
    let isExclusive: Bool
    /// An explicit option. Otherwise the request keeps the dataset's redundancy.
    var redundancy: Redundancy?

    var changes: FileChanges { [path: change] }

    func isAllowed(in tree: FileTree) -> Bool {
        change == .remove ? tree[path] != nil : !isExclusive || tree[path] == nil
    }
}

/// Remembers what the roots and runs of the edited dataset stand for.
final class EditedDataset {
    static let name = "edited"
    static let draft = "work"
    /// Stand for the attributes and for the parts of a multipart upload.
    static let internalDrafts = [".table", ".parts"]
    /// Few, so that requests conflict.
    static let pathCount = 6

    /// A root or run with all blocks below it, its own node last.
    struct DAG {
        let root: CID
        let blocks: [Block]

        var node: Block { blocks[blocks.count - 1] }
    }

    private var trees: [CID: FileTree] = [:]
    private var runs: [CID: FileChanges] = [:]
    private(set) var blocks: [CID: [Block]] = [:]

    func dag(of tree: FileTree) -> DAG {
        let dag = register(.dagPB, tree.mapValues(FileChange.put))
        trees[dag.root] = tree
        return dag
    }

    func dag(ofRun changes: FileChanges) -> DAG {
        let dag = register(.dagCBOR, changes)
        runs[dag.root] = changes
        return dag
    }

    func root(ofFile file: Block) -> CID {
        let root = Content.cid(.raw, [file.value])
        blocks[root] = [file]
        return root
    }

    func tree(_ root: CID?) -> FileTree { root.flatMap { trees[$0] } ?? [:] }

    func changes(of writes: [DraftWrite]) -> FileChanges {
        writes.compactMap { runs[$0.run] }.combined
    }

    /// The newest version with the draft over it.
    func view(in state: PinsetState) -> FileTree {
        tree(state.editedVersion?.root).applying(changes(of: state.editedDraft?.writes ?? []))
    }

    private func register(_ codec: Codec, _ changes: FileChanges) -> DAG {
        let ordered = changes.sorted { $0.key < $1.key }
        // The values of a `Dataset`'s blocks begin with its family, so these must be larger.
        var words: [UInt64] = [codec == .dagPB ? 100 : 200]
        for (path, change) in ordered { words += [UInt64(path), change.file?.value ?? 0] }
        let node = Block(value: Content.hash(words), byteCount: Block.smallByteCount)
        let dag = DAG(
            root: Content.cid(codec, words),
            blocks: ordered.compactMap(\.value.file).distinct + [node])
        blocks[dag.root] = dag.blocks
        return dag
    }
}

extension PinsetState {
    var editedDatasetID: DatasetID? { dataset(named: EditedDataset.name, owner: nil)?.id }
    var editedVersion: Claim? { editedDatasetID.flatMap { version(.latest, of: $0) } }

    var editedDraft: Draft? {
        editedDatasetID.flatMap { draft(DraftID(dataset: $0, name: EditedDataset.draft)) }
    }
}

extension [Block] {
    /// The first occurrence of each block.
    var distinct: [Block] {
        var seen: Set<Block> = []
        return filter { seen.insert($0).inserted }
    }
}

import Importer
import Multiformats

/// Lists one directory with the choice for each entry, and keeps the read-ahead of its source away
/// from the entries that are skipped.
final class SelectedEntries {
    enum Purpose {
        /// Every selected block is needed.
        case download
        /// Entries may be on disk already.
        case comparison
        /// Only directories are needed.
        case measurement
    }

    enum Step {
        /// One of the directory's own blocks was read.
        case node(byteCount: Int)
        case entry(DirectoryEntry, EntrySelection.Choice)
        case done
    }

    let cid: CID
    let path: [[UInt8]]
    let scope: EntrySelection.Scope
    private let selection: EntrySelection
    private let source: any BlockSupply
    private let purpose: Purpose
    private var walk: DirectoryWalk
    private var firstBlock: [UInt8]?
    /// Names in the open directory nodes whose targets are known not to be directories.
    private var fileNames: Set<[UInt8]> = []

    init(
        of directory: UnixFSItem, at path: [[UInt8]], _ scope: EntrySelection.Scope,
        _ selection: EntrySelection, _ source: any BlockSupply, for purpose: Purpose
    ) {
        cid = directory.cid
        self.path = path
        self.scope = scope
        self.selection = selection
        self.source = source
        self.purpose = purpose
        walk = DirectoryWalk(root: directory.cid)
        firstBlock = directory.block
    }

    /// After an error, the next call continues with the entries that are still reachable.
    func next() async throws -> Step {
        if let block = firstBlock.take() { return try await open(cid, block) }
        switch try walk.next() {
        case .needBlock(let cid):
            do {
                let block = try await purpose == .download ? source.block(cid) : source.probe(cid)
                return try await open(cid, block)
            } catch {
                walk.skipBlock()
                throw error
            }
        case .entry(let entry):
            var choice = selection.choice(for: entry.name, entry.cid, in: path, scope)
            if fileNames.remove(entry.name) != nil { choice.mayBeDirectory = false }
            return .entry(entry, choice)
        case .done:
            return .done
        }
    }

    private func open(_ cid: CID, _ block: [UInt8]) async throws -> Step {
        // The walk reads a block that is inlined in its CID by itself.
        if cid.identityData == nil { try block.withUnsafeBytes { try walk.supply($0, for: cid) } }
        if scope != .complete { await planReads(below: try UnixFSItem(cid, block)) }
        return .node(byteCount: block.count)
    }

    private func planReads(below item: UnixFSItem) async {
        let links = item.node.links.map { link in
            (cid: link.cid, entry: item.node.entryName(of: link).map { decide($0, link) })
        }
        let files = await source.findFiles(
            among: links.filter { $0.entry?.needsType == true }.map(\.cid))
        var needed: [CID] = []
        for (cid, entry) in links {
            if let entry, files.contains(cid), entry.needsType {
                fileNames.insert(entry.name)
            } else if entry?.isSkipped != true {
                needed.append(cid)
            }
        }
        source.expectOnly(needed, below: item.cid)
    }

    /// `needsType` is set if the entry's first block is wanted only if it is a directory, and would
    /// be the whole content if it is a file.
    private func decide(_ name: [UInt8], _ link: DagPBLink) -> (
        name: [UInt8], isSkipped: Bool, needsType: Bool
    ) {
        let choice = selection.choice(for: name, link.cid, in: path, scope)
        let wantsOnlyDirectory = purpose == .measurement ? !choice.isComplete : !choice.takesFile
        let mayBeLeaf = choice.mayBeDirectory && link.tsize <= CARReader.maximumBlockByteCount
        return (name, choice.isSkipped, wantsOnlyDirectory && mayBeLeaf && !choice.isSkipped)
    }
}

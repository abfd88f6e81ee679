import Multiformats

/// Why a path leads nowhere.
package enum PathResolutionError: Error, CustomStringConvertible {
    /// The directory `parent` has no entry of this name.
    case notFound(component: [UInt8], parent: CID)
    /// `component` was looked up in something that has no entries.
    case notADirectory(component: [UInt8], parent: CID)
    /// `component` was looked up in a symlink; symlinks are not followed.
    case symlinkInPath(component: [UInt8], link: CID, target: [UInt8])
    case unreadable(DAGReadError)

    package var description: String {
        switch self {
        case .notFound(let component, let parent):
            "no entry named \(quoted(component)) in directory \(parent)"
        case .notADirectory(let component, let parent):
            "cannot look up \(quoted(component)) in \(parent), which is not a directory"
        case .symlinkInPath(let component, let link, let target):
            "cannot look up \(quoted(component)) in \(link), a symlink to \(quoted(target)); "
                + "symlinks are not followed, so request the target path"
        case .unreadable(let error): error.description
        }
    }
}

/// Finds what a path below a root names, through basic and sharded directories and dag-cbor nodes.
///
/// It does no I/O: `next` says which block it needs and `supply` takes it. Names are compared byte
/// by byte. Of a sharded directory only the shards on the way are read. What the path names is not
/// fetched: it may be anything, also a symlink, which `UnixFSNode` tells.
package struct PathResolver: Sendable {
    package struct Resolution: Equatable, Sendable {
        /// What the path names.
        package let terminal: CID
        /// Blocks of the directories from the root down to `terminal`, which is not among them.
        package let blocksOnTheWay: [CID]
        /// The root, then for each path component the block that holds what it names.
        package let roots: [CID]
        /// The path names a value inside the dag-cbor block `terminal`, not the block itself.
        package let endsInsideBlock: Bool
    }

    package enum Step: Equatable, Sendable {
        /// Give this block to `supply` before calling `next` again.
        case needBlock(CID)
        case resolved(Resolution)
    }

    /// Identifies the decoded form of a directory block.
    package struct DirectoryKey: Hashable, Sendable {
        let cid: CID
        /// A block of a sharded directory is valid only at one position.
        let position: HAMTNode.Position
    }

    private let path: [[UInt8]]
    private var nextComponent = 0
    private var current: CID
    private var position = HAMTNode.Position()
    private var blocksOnTheWay: [CID] = []
    private var roots: [CID]
    private var endsInsideBlock = false

    /// - Parameter path: Names from the root down; empty when the root itself is meant.
    package init(root: CID, path: [[UInt8]]) {
        current = root
        roots = [root]
        self.path = path
    }

    /// The key of the block that `next` requested.
    package var awaitedKey: DirectoryKey { DirectoryKey(cid: current, position: position) }

    /// The next thing to do. Asking again without supplying an awaited block gives the same answer.
    package mutating func next() throws(PathResolutionError) -> Step {
        while nextComponent < path.count {
            guard current.codec == .dagPB || current.codec == .dagCBOR else {
                throw .notADirectory(component: path[nextComponent], parent: current)
            }
            guard current.isIdentity else { return .needBlock(current) }
            let cid = current
            var slots: [HAMTNode.Slot]?
            try cid.withIdentityBlock { (block) throws(PathResolutionError) in
                try descend(block, &slots)
            }
        }
        return .resolved(
            Resolution(
                terminal: current, blocksOnTheWay: blocksOnTheWay, roots: roots,
                endsInsideBlock: endsInsideBlock))
    }

    /// Takes the block that `next` asked for.
    ///
    /// - Parameter block: Its bytes, already verified against `cid`; not kept.
    package mutating func supply(
        _ block: UnsafeRawBufferPointer, for cid: CID
    ) throws(PathResolutionError) {
        var slots: [HAMTNode.Slot]?
        try supply(block, for: cid, slots: &slots)
    }

    /// - Parameter slots: The decoded directory for `awaitedKey`, if the caller has kept it.
    ///   Otherwise it is set if the block is a directory.
    package mutating func supply(
        _ block: UnsafeRawBufferPointer, for cid: CID, slots: inout [HAMTNode.Slot]?
    ) throws(PathResolutionError) {
        guard nextComponent < path.count, cid == current else {
            throw .unreadable(
                .unexpectedBlock(cid, awaited: nextComponent < path.count ? current : nil))
        }
        try descend(block, &slots)
    }

    private mutating func descend(
        _ block: UnsafeRawBufferPointer, _ slots: inout [HAMTNode.Slot]?
    ) throws(PathResolutionError) {
        if current.codec == .dagCBOR, position.level == 0 { return try descend(dagCBOR: block) }
        do {
            if slots == nil { slots = try decodeSlots(in: block) }
        } catch {
            switch error {
            case .notADirectory(let cid, .symlink): throw try symlinkError(cid, block)
            case .notADirectory(let cid, _):
                throw .notADirectory(component: path[nextComponent], parent: cid)
            default: throw .unreadable(error)
            }
        }
        let name = path[nextComponent]
        let hash = HAMTNode.hash(name)
        guard let slot = slots?.first(where: { $0.leads(to: name, hash: hash) }) else {
            throw .notFound(component: path[nextComponent], parent: current)
        }
        blocksOnTheWay.append(current)
        switch slot {
        case .entry(let entry):
            current = entry.cid
            position = .init()
            nextComponent += 1
            roots.append(current)
        case .child(let cid, let childPosition):
            current = cid
            position = childPosition
        }
    }

    private mutating func descend(dagCBOR block: UnsafeRawBufferPointer) throws(PathResolutionError)
    {
        let found: (link: CID?, rest: ArraySlice<[UInt8]>)
        do {
            found = try DagCBORLinkScanner.follow(path[nextComponent...], in: block)
        } catch {
            throw .unreadable(.malformedLinks(current, reason: error.description))
        }
        let consumed = path.count - found.rest.count - nextComponent
        // A block that is only a link has no entries, which also bounds the blocks on a path.
        if let name = found.rest.first, found.link == nil || consumed == 0 {
            throw .notFound(component: name, parent: current)
        }
        nextComponent += consumed
        roots += repeatElement(current, count: consumed - 1)
        endsInsideBlock = found.link == nil
        if let link = found.link {
            blocksOnTheWay.append(current)
            current = link
        }
        roots.append(current)
    }

    private func decodeSlots(
        in block: UnsafeRawBufferPointer
    ) throws(DAGReadError) -> [HAMTNode.Slot] {
        let node = try UnixFSNode.read(current, block)
        switch node.type {
        case .hamtShard:
            return try HAMTNode.read(node, current, block, at: position).slots
        case .directory where position.level == 0:
            return node.links.map {
                .entry(DirectoryEntry(name: $0.name, cid: $0.cid, tsize: $0.tsize))
            }
        default:
            throw .notADirectory(current, node.type)
        }
    }

    private func symlinkError(
        _ cid: CID, _ block: UnsafeRawBufferPointer
    ) throws(PathResolutionError) -> PathResolutionError {
        do {
            let node = try UnixFSNode.read(cid, block)
            return .symlinkInPath(
                component: path[nextComponent], link: cid, target: Array(block[node.payload]))
        } catch {
            throw .unreadable(error)
        }
    }
}

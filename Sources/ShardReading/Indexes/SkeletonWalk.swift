import AsyncSupport
import Importer
import Multiformats
import NIOCore
import Spill

/// What a path in a dataset names.
package enum PathKind: String, Sendable {
    case file, directory, symlink
    /// Its top block is neither readable nor indexed.
    case unknown
}

/// Visits the files below a CID and the locations of their blocks, without reading file data.
final class SkeletonWalk {
    /// Why a path cannot be read.
    struct Damage {
        var shards: Set<CID> = []
        /// Some blocks could not be located or listed.
        var isIncomplete = false
        /// No offline holder can bring the path back.
        var isLost = false

        var isEmpty: Bool { shards.isEmpty && !isIncomplete }

        func joined(with other: Damage) -> Damage {
            Damage(
                shards: shards.union(other.shards),
                isIncomplete: isIncomplete || other.isIncomplete,
                isLost: isLost || other.isLost
            )
        }
    }

    struct Summary {
        var kind: PathKind
        var fileCount = 0
        var isDamaged = false
    }

    /// Called for each block, possibly more than once.
    typealias Visit = (IndexedBlock) async throws -> Availability
    typealias Report = (TreePath, CID, PathKind, Damage) async throws -> Void

    /// The nodes of one file that are remembered for other files.
    private static let sharedNodeLimit = 4096

    /// Otherwise a damaged directory is walked and reported only at its first path.
    var reportsEveryPath = true
    /// Whether a block that no index lists is lost, rather than in the part that is offline.
    var isUnlistedLost = false

    private let cursor: IndexCursor
    private let scratch: any ScratchSpace
    private let visit: Visit
    private let report: Report
    private let seed: UInt64
    private let keys: CIDKeys
    /// The file counts of undamaged directories, so that a repeated subtree is walked once.
    private let finished: SpillTable
    /// The nodes of undamaged files, whose blocks are not visited again: 1 for a top node, else 0.
    private let intactNodes: SpillTable
    private var damagedFiles = RecentValues<CID, Damage>(capacity: 1024)
    private var slice = TimeSlice()

    init(
        _ index: IndexHandle, shards: ShardReader, visit: @escaping Visit, report: @escaping Report
    ) {
        let seed = UInt64.random(in: 0...UInt64.max)
        self.seed = seed
        self.visit = visit
        self.report = report
        cursor = IndexCursor(index, shards: shards, locatesLeaves: true)
        scratch = shards.environment.storage.scratch
        keys = CIDKeys(seed: seed)
        finished = SpillTable(scratch: scratch, seed: seed)
        intactNodes = SpillTable(scratch: scratch, seed: seed)
    }

    /// - Parameter inherited: The damage of the directories above, which also cuts this path off.
    func run(
        _ cid: CID, at path: TreePath, inherited: Damage = Damage(),
        upcoming: IndexCursor.Lookahead = { _ in [] }
    ) async throws -> Summary {
        try await slice.yieldIfElapsed()
        var damage = Damage()
        var kind = PathKind.file
        if let known = try knownDamage(ofFile: cid) {
            damage = known
        } else if let bytes = try await node(cid, &damage, upcoming: upcoming) {
            // A block that is not UnixFS counts as a file, with everything below it.
            let node = try? bytes.withUnsafeReadableBytes { try UnixFSNode(cid: cid, block: $0) }
            if node?.isDirectory == true {
                return try await directory(cid, bytes, at: path, damage.joined(with: inherited))
            }
            if node?.type == .symlink { kind = .symlink }
            let nodes = try await visitBlocks(below: cid, bytes, &damage)
            if kind == .file { try remember(file: cid, nodes: nodes, damage) }
        } else if damage.isIncomplete, cid.codec != .raw {
            kind = .unknown
        }
        damage = damage.joined(with: inherited)
        if !damage.isEmpty { try await report(path, cid, kind, damage) }
        return Summary(kind: kind, fileCount: kind == .file ? 1 : 0, isDamaged: !damage.isEmpty)
    }

    private func directory(
        _ cid: CID, _ top: ByteBuffer, at path: TreePath, _ inherited: Damage
    ) async throws -> Summary {
        let key = SpillKey(keys.key(of: cid))
        if inherited.isEmpty || !reportsEveryPath, let count = try finished.lookup(key) {
            return Summary(kind: .directory, fileCount: Int(count))
        }
        var summary = Summary(kind: .directory)
        var damage = inherited
        // A part that cannot be read hides only its own entries.
        var cutOff = Damage(shards: inherited.shards, isLost: inherited.isLost)
        var walk = DirectoryWalk(root: cid)
        while true {
            switch try walk.next() {
            case .needBlock(let part):
                var own = Damage()
                let bytes =
                    part == cid
                    ? top : try await node(part, &own, upcoming: { walk.upcomingLinks($0) })
                damage = damage.joined(with: own)
                if let bytes {
                    cutOff = cutOff.joined(with: own)
                    try bytes.withUnsafeReadableBytes { try walk.supply($0, for: part) }
                } else {
                    walk.skipBlock()
                }
            case .entry(let entry):
                let child = try await run(
                    entry.cid, at: path.appending(entry, directoryByteCount: top.readableBytes),
                    inherited: cutOff, upcoming: { walk.upcomingLinks($0) })
                summary.fileCount = min(summary.fileCount + child.fileCount, Int.max / 2)
                summary.isDamaged = summary.isDamaged || child.isDamaged
            case .done:
                if !damage.isEmpty {
                    summary.isDamaged = true
                    try await report(path, cid, .directory, damage)
                }
                if !summary.isDamaged || !reportsEveryPath {
                    try finished.insert(key, UInt64(summary.fileCount))
                }
                return summary
            }
        }
    }

    private func knownDamage(ofFile cid: CID) throws -> Damage? {
        guard cid.codec != .raw else { return nil }
        if let damage = damagedFiles.value(for: cid) { return damage }
        return try intactNodes.lookup(SpillKey(keys.key(of: cid))) == 1 ? Damage() : nil
    }

    private func remember(file cid: CID, nodes: [CID], _ damage: Damage) throws {
        guard damage.isEmpty else { return damagedFiles.insert(damage, for: cid) }
        for node in nodes { _ = try intactNodes.insertIfAbsent(SpillKey(keys.key(of: node)), 0) }
        _ = try intactNodes.insert(SpillKey(keys.key(of: cid)), 1)
    }

    /// - Returns: The first of the nodes whose links were followed.
    private func visitBlocks(below root: CID, _ top: ByteBuffer, _ damage: inout Damage)
        async throws -> [CID]
    {
        var nodes: [CID] = []
        var walk = DAGWalk(
            terminal: root, scope: .all, listsDuplicates: false, scratch: scratch, seed: seed)
        while let (cid, _, mustSupply) = try walk.next().block {
            try await slice.yieldIfElapsed()
            if mustSupply, try intactNodes.lookup(SpillKey(keys.key(of: cid))) != nil {
                walk.skipLinks()
                continue
            }
            let bytes =
                cid == root ? top : try await node(cid, &damage, upcoming: { walk.lookahead($0) })
            if mustSupply, let bytes {
                try bytes.withUnsafeReadableBytes { try walk.supply($0, for: cid) }
                if nodes.count < Self.sharedNodeLimit { nodes.append(cid) }
            } else {
                walk.skipLinks()
            }
        }
        return nodes
    }

    /// Visits a block. Returns its bytes unless it is a leaf or cannot be read.
    private func node(
        _ cid: CID, _ damage: inout Damage, upcoming: IndexCursor.Lookahead
    ) async throws -> ByteBuffer? {
        if let data = cid.identityData { return ByteBuffer(bytes: data) }
        guard let block = try await cursor.locate(cid, upcoming: upcoming) else {
            damage = damage.joined(with: Damage(isIncomplete: true, isLost: isUnlistedLost))
            return nil
        }
        let availability = try await visit(block)
        if availability != .readable {
            damage.shards.insert(block.location.shard)
            damage.isLost = damage.isLost || availability == .lost
        }
        do {
            return try await cursor.find(cid, upcoming: upcoming)?.bytes
        } catch let error
            where !block.entry.hasNode && (error is BlockUnavailable || error is BlockDamaged)
        {
            damage.isIncomplete = true
            return nil
        }
    }
}

import FileImport
import Importer
import Multiformats
import Spill

/// The source of a mirror failed, as opposed to its destination.
package struct MirrorSourceError: Error {
    package let cause: ClientError
}

/// A DAG of one service as a CAR in depth-first order, without the blocks of a base.
///
/// The bytes depend only on the root and the base. After an error, `next` continues where it was.
///
/// `@unchecked Sendable`: the `StreamBody` around it requests one piece at a time.
final class MirrorBody: SourceBody, @unchecked Sendable {
    private let root: CID
    private let source: DAGDownloader
    private let base: BaseBlocks?
    /// Blocks that need no request.
    private let nodes: [CID: [UInt8]]
    private let log: SectionLog
    private var walk: DAGWalk
    /// The step whose block has not been loaded yet.
    private var step: DAGWalk.Step?
    private var piece = TransferBuffer(capacity: 0)
    private var sectionCount = 0
    private var writer = CARWriter()

    init(
        _ root: CID, from source: ServiceClient, base: BaseBlocks?, nodes: [CID: [UInt8]] = [:],
        log: SectionLog,
        scratch: any ScratchSpace
    ) throws {
        self.root = root
        self.source = try DAGDownloader(source, in: root, meter: ProgressMeter())
        self.base = base
        self.nodes = nodes
        self.log = log
        walk = DAGWalk(
            terminal: root, scope: .all, listsDuplicates: false, scratch: scratch,
            seed: UInt64.random(in: 0...UInt64.max))
    }

    var byteCount: UInt64? { nil }

    var omissions: [WalkOmissions] { [] }

    func begin(at offset: UInt64) {
        precondition(writer.position == 0, "a mirror body is read once")
        writer = CARWriter(from: Int(offset))
    }

    func next() async throws -> TransferBuffer? {
        do {
            if writer.position == 0 { try await open() }
            while piece.byteCount < FormReader.pieceByteCount / 2, try await advance() {}
        } catch let cause as ClientError {
            throw MirrorSourceError(cause: cause)
        }
        defer { piece = TransferBuffer(capacity: 2 * FormReader.pieceByteCount) }
        return piece.byteCount > 0 ? piece : nil
    }

    func finish() -> ImportedEntry {
        ImportedEntry(path: [], cid: root, cumulativeByteCount: 0, fileByteCount: 0, kind: .file)
    }

    func abandon() {}

    /// If every block is needed, one response provides them in the order of the walk.
    private func open() async throws {
        if base == nil, writer.pendingOmission == 0 {
            try await source.openArchive(root, listsDuplicates: false)
        }
        writer.writeHeader(roots: [root]) { bytes, _ in piece.append(bytes) }
    }

    /// - Returns: `false` at the end of the DAG.
    private func advance() async throws -> Bool {
        try Task.checkCancellation()
        let current = try step ?? walk.next()
        step = current
        switch current {
        case .done: return false
        case .needBlock(let cid): try await supply(cid)
        case .section(let cid, let mustSupply):
            if try base?.contains(cid) != true {
                try await addSection(cid, mustSupply: mustSupply)
                sectionCount += 1
            } else if mustSupply {
                if base?.isComplete == true { walk.skipLinks() } else { try await supply(cid) }
            }
        }
        step = nil
        return true
    }

    private func supply(_ cid: CID) async throws {
        let block = try await source.request(cid)
        try block.withUnsafeBytes { try walk.supply($0, for: cid) }
    }

    private func addSection(_ cid: CID, mustSupply: Bool) async throws {
        if writer.pendingOmission > 0, let byteCount = try log.leafByteCount(cid, at: sectionCount),
            CARWriter.sectionByteCount(cid, blockByteCount: byteCount) <= writer.pendingOmission
        {
            if mustSupply { walk.skipLinks() }
            return writer.skipSection(cid, blockByteCount: byteCount)
        }
        let block = try await load(cid)
        if try block.withUnsafeBytes({ try DAGLinks.links(of: cid, $0).isEmpty }) {
            try log.recordLeaf(cid, byteCount: block.count, at: sectionCount)
        }
        if mustSupply { try block.withUnsafeBytes { try walk.supply($0, for: cid) } }
        writer.writeSection(cid, block) { bytes, _ in piece.append(bytes) }
    }

    private func load(_ cid: CID) async throws -> [UInt8] {
        if let block = nodes[cid] { return block }
        return try await source.block(cid) {
            if writer.pendingOmission > 0 { return [] }
            return try walk.lookahead(4 * BlockPrefetch.windowCount).filter {
                try nodes[$0] == nil && base?.contains($0) != true
            }
        }
    }
}

import ImportPipeline
import Importer
import IngestAPI
import PosixIO
import Synchronization

@testable import FileImport
@testable import IngestClient
@testable import Multiformats
@testable import ingest_cli

/// Holds the blocks of imported directories and records which ones are read.
///
/// Unchecked, because tests change `blocks` only while no download runs.
final class MemoryBlocks: BlockSink, BlockSupply, @unchecked Sendable {
    private struct Sections: SectionStream {
        let store: MemoryBlocks
        var walk: DAGWalk

        mutating func next() throws -> [CARReader.Section]? {
            switch try walk.next() {
            case .section(let cid, let mustSupply):
                // Like the service, it ends an archive at a block that it cannot read.
                guard let block = try? store.read(cid) else { return nil }
                if mustSupply { try block.withUnsafeBytes { try walk.supply($0, for: cid) } }
                return [CARReader.Section(cid: cid, block: block, offset: 0)]
            case .needBlock(let cid):
                try store.blocks[cid]?.withUnsafeBytes { try walk.supply($0, for: cid) }
                return []
            case .done: return nil
            }
        }
    }

    var blocks: [CID: [UInt8]] = [:]
    /// The connection breaks after so many blocks.
    var readLimit = Int.max
    /// A response to a list ends after so many parts. With 0, every list is refused.
    var partLimit = Int.max
    private let log = Mutex<(blocks: [CID], requestCount: Int)>(([], 0))

    /// The blocks that were read, singly, in lists or in archives.
    var requests: [CID] {
        get { log.withLock(\.blocks) }
        set { log.withLock { $0 = (newValue, 0) } }
    }

    /// The requests for blocks, lists and archives since `requests` was set.
    var requestCount: Int { log.withLock(\.requestCount) }

    func put(_ cid: CID, _ block: BlockBytes) {
        blocks[cid] = Array([block.prefix, block.payload, block.suffix].joined())
    }

    func entryDone(_ entry: ImportedEntry) {}

    func block(_ cid: CID) throws -> [UInt8] {
        log.withLock { $0.requestCount += 1 }
        return try read(cid)
    }

    func prefix(of cid: CID) -> [UInt8]? {
        blocks[cid].map { Array($0.prefix(BlockList.prefixByteCount)) }
    }

    func parts(_ items: [BlockList.Item]) -> [BlockList.Part?] {
        log.withLock { $0.requestCount += 1 }
        guard partLimit > 0 else { return items.map { _ in nil } }
        return items.prefix(partLimit).map { item in
            let part = blocks[item.cid]?.withUnsafeBytes { item.part(of: $0) }
            if case .leaf = part { return part }
            // Like the service, it leaves a block that it cannot read to a single request.
            return (try? read(item.cid)).map(BlockList.Part.block)
        }
    }

    func openArchive(_ cid: CID, _ extent: ArchiveExtent, byteCount: Int) throws -> (
        any SectionStream
    )? {
        log.withLock { $0.requestCount += 1 }
        var scope = DAGWalk.Scope.all
        if case .range(let bytes) = extent {
            scope = .entity(try EntityBytes(parsing: "\(bytes.lowerBound):\(bytes.upperBound - 1)"))
        }
        let listsDuplicates = if case .subtreeWithDuplicates = extent { true } else { false }
        let walk = DAGWalk(
            terminal: cid, scope: scope, listsDuplicates: listsDuplicates,
            scratch: ImportWorkshop.makeScratch(), seed: 1)
        return Sections(store: self, walk: walk)
    }

    private func read(_ cid: CID) throws -> [UInt8] {
        let count = log.withLock {
            $0.blocks.append(cid)
            return $0.blocks.count
        }
        guard count <= readLimit else { throw CancellationError() }
        guard let block = cid.identityData ?? blocks[cid] else {
            throw VerificationError.wrongBytes(cid)
        }
        return block
    }

    func add(_ tree: FileTree) async throws -> CID {
        let pipeline = try ImportWorkshop().makePipeline(tree.options(), sink: self)
        let job = LocalImport(
            input: try tree.makeInput(), pipeline: pipeline, meter: ProgressMeter())
        return try await job.run().root.cid
    }

    /// The CIDs of the blocks that contain `text`.
    func cids(containing text: String) -> [CID] {
        blocks.filter { String(decoding: $0.value, as: UTF8.self).contains(text) }.map(\.key)
    }
}

extension FileTree {
    /// - Parameter query: Import options as in a request.
    init(_ place: TemporaryDirectory, _ query: String) throws {
        let items = query.split(separator: "&").map { $0.split(separator: "=") }
            .map { QueryItem(name: String($0[0]), value: String($0[1])) }
        self.init(place.path)
        overrides = try AddParameters(parsing: items, now: WallTime(seconds: 0)).overrides
    }

    func options() throws -> ImportOptions {
        try ImportOptions(profile: profile, overrides: overrides)
    }
}

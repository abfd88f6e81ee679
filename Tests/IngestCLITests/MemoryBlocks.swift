import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import PosixIO

@testable import FileImport
@testable import IngestClient
@testable import ingest_cli

/// Holds the blocks of imported directories and records which ones are read.
final class MemoryBlocks: BlockSink, BlockSupply {
    var blocks: [CID: [UInt8]] = [:]
    var requests: [CID] = []

    func put(_ cid: CID, _ block: BlockBytes) {
        blocks[cid] = Array([block.prefix, block.payload, block.suffix].joined())
    }

    func entryDone(_ entry: ImportedEntry) {}

    func block(_ cid: CID) throws -> [UInt8] {
        requests.append(cid)
        guard let block = cid.identityData ?? blocks[cid] else {
            throw VerificationError.wrongBytes(cid)
        }
        return block
    }

    func findFiles(among cids: [CID]) -> Set<CID> {
        Set(cids).filter { cid in
            let prefix = blocks[cid]?.prefix(UnixFSNode.typePrefixByteCount) ?? []
            return UnixFSNode.isFileOrSymlink(prefix: Array(prefix))
        }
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

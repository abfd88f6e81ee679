import FileImport
import Importer
import IngestAPI
import Multiformats

/// Supplies blocks to a depth-first walk whose output is sequential. It follows the links of each
/// block to know which ones to request ahead, and waits for a service that is unavailable.
final class BlockSource {
    private let downloader: DAGDownloader
    /// What the blocks so far link to and nobody has asked for, the next one last.
    private var upcoming: [CID] = []
    /// A service that is upgraded is away for a moment.
    private var retries: Retries

    init(
        _ client: ServiceClient, in dataset: CID, _ meter: ProgressMeter,
        notify: @escaping NoticeHandler
    ) throws {
        retries = Retries(patience: .seconds(300), waitsForService: true, notify: notify)
        downloader = try DAGDownloader(client, in: dataset, meter: meter)
    }

    /// Announces that all blocks below `item` are needed next.
    func expectSubtree(of item: UnixFSItem) async throws {
        noteLocal(item.cid, item.block)
        do {
            try await downloader.openArchive(item.cid, listsDuplicates: true)
        } catch is ClientError {
            // The requests for single blocks that follow retry, or report the same error.
        }
    }

    func block(_ cid: CID) async throws -> [UInt8] {
        try await block(cid, readAhead: BlockPrefetch.windowCount)
    }

    /// Like `block`, but without read-ahead, because the following blocks may be on disk already.
    func probe(_ cid: CID) async throws -> [UInt8] { try await block(cid, readAhead: 0) }

    private func block(_ cid: CID, readAhead: Int) async throws -> [UInt8] {
        if let data = cid.identityData { return data }
        let isExpected = upcoming.isEmpty || expect(cid)
        let block = try await load(cid, readAhead: readAhead)
        if isExpected { expectLinks(of: cid, block) }
        return block
    }

    /// Keeps the read-ahead in step with a walk that found a block on disk.
    func noteLocal(_ cid: CID, _ block: [UInt8]) {
        if upcoming.isEmpty || expect(cid) { expectLinks(of: cid, block) }
    }

    private func expectLinks(of cid: CID, _ block: [UInt8]) {
        // The walk reports a malformed block.
        guard cid.codec == .dagPB, let node = try? DagPBNode(decoding: block) else { return }
        upcoming += node.links.reversed().map(\.cid).filter { $0.identityData == nil }
    }

    /// - Returns: Whether it was linked to; what was passed over before it is not wanted any more.
    private func expect(_ cid: CID) -> Bool {
        guard let index = upcoming.lastIndex(of: cid) else { return false }
        upcoming.removeSubrange(index...)
        return true
    }

    private func load(_ cid: CID, readAhead: Int) async throws -> [UInt8] {
        try await DownloadError.namingCorruption {
            try await retries.run(retrying: \.isOfService) {
                try await downloader.block(cid) { upcoming.suffix(readAhead).reversed() }
            }
        }
    }
}

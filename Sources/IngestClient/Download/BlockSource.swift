import FileImport
import Importer
import IngestAPI
import Multiformats

/// Supplies blocks to a restore. It follows the links of each block to know which ones to request
/// ahead, and waits for a service that is unavailable.
final class BlockSource: BlockSupply {
    /// Reading past a smaller entry of an archive costs less than giving up the archive.
    private static let discardedByteLimit: UInt64 = 8 << 20

    private let client: ServiceClient
    private let dataset: CID
    private let downloader: DAGDownloader
    /// What the blocks so far link to and nobody has asked for, the next one last.
    private var upcoming: [CID] = []
    /// The block whose links are at the end of `upcoming`, and their number.
    private var lastExpanded: (cid: CID, linkCount: Int)?
    /// A service that is upgraded is away for a moment.
    private var retries: Retries

    /// - Parameter keepsGoing: A corrupt archive is abandoned, so that only its bad blocks fail.
    init(
        _ client: ServiceClient, in dataset: CID, _ meter: ProgressMeter, keepsGoing: Bool = false,
        notify: @escaping NoticeHandler
    )
        throws
    {
        self.client = client
        retries = Retries(patience: .seconds(300), waitsForService: true, notify: notify)
        self.dataset = dataset
        downloader = try DAGDownloader(
            client, in: dataset, meter: meter, abandonsCorruptArchive: keepsGoing)
    }

    func openArchive(_ root: CID, path: [[UInt8]]) async throws {
        try await downloader.openArchive(root, path: path, listsDuplicates: true)
    }

    func expectSubtree(_ cid: CID) async throws {
        if downloader.hasArchive { return }
        do {
            try await openArchive(cid, path: [])
        } catch is ClientError {
            // The requests for single blocks that follow retry, or report the same error.
        }
    }

    func expectOnly(_ links: [CID], below cid: CID) {
        if let last = lastExpanded.take(), last.cid == cid { upcoming.removeLast(last.linkCount) }
        upcoming += links.reversed().filter { $0.identityData == nil }
    }

    func abandonSubtree(byteCount: UInt64) {
        if byteCount > Self.discardedByteLimit { downloader.closeArchive() }
    }

    func findFiles(among cids: [CID]) async -> Set<CID> {
        await withTaskGroup(of: CID?.self) { [client, dataset] group in
            var files: Set<CID> = []
            for (index, cid) in Set(cids).filter({ $0.identityData == nil }).enumerated() {
                if index >= BlockPrefetch.windowCount, let file = await group.next() ?? nil {
                    files.insert(file)
                }
                group.addTask {
                    // After a failure the whole block is requested, which retries or reports it.
                    let prefix = try? await client.loadBlock(
                        cid, in: dataset, prefixByteCount: UnixFSNode.typePrefixByteCount)
                    return prefix.map(UnixFSNode.isFileOrSymlink(prefix:)) == true ? cid : nil
                }
            }
            for await case let file? in group { files.insert(file) }
            return files
        }
    }

    func block(_ cid: CID) async throws -> [UInt8] {
        try await block(cid, readAhead: BlockPrefetch.windowCount)
    }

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
        let links = node.links.reversed().map(\.cid).filter { $0.identityData == nil }
        upcoming += links
        lastExpanded = (cid, links.count)
    }

    /// - Returns: Whether it was linked to; what was passed over before it is not wanted any more.
    private func expect(_ cid: CID) -> Bool {
        guard let index = upcoming.lastIndex(of: cid) else { return false }
        upcoming.removeSubrange(index...)
        lastExpanded = nil
        return true
    }

    private func load(_ cid: CID, readAhead: Int) async throws -> [UInt8] {
        do {
            return try await retries.run(retrying: \.isOfService) {
                try await downloader.block(cid) { upcoming.suffix(readAhead).reversed() }
            }
        } catch ClientError.refused(let document)
            where document.type == ErrorCode.internalError.type
        {
            // The service refuses to send what it finds damaged.
            throw DownloadError.corrupt(document)
        }
    }
}

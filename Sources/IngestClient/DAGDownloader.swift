import FileImport
import Multiformats
import PosixIO

/// Downloads verified blocks for a depth-first walk: from a CAR in the same order while one is open,
/// and otherwise with concurrent requests for single blocks.
final class DAGDownloader {
    private let client: ServiceClient
    private let dataset: CID
    private let meter: ProgressMeter
    private let workers: WorkerPool
    private let blocks: BlockPrefetch
    private var archive: VerifiedArchive?

    init(_ client: ServiceClient, in dataset: CID, meter: ProgressMeter) throws {
        self.client = client
        self.dataset = dataset
        self.meter = meter
        workers = try WorkerPool(name: "verify", threadCount: ProcessorCount.available)
        blocks = BlockPrefetch(client, in: dataset)
    }

    func openArchive(_ root: CID, path: [[UInt8]] = [], listsDuplicates: Bool) async throws {
        let stream = try await client.openArchive(
            root, path: path, listsDuplicates: listsDuplicates, in: dataset)
        archive = VerifiedArchive(stream, workers: workers, meter: meter)
    }

    /// After an error, the call can be repeated.
    ///
    /// - Parameter soon: The blocks that are needed next. It is called only without an archive.
    func block(_ cid: CID, soon: () throws -> [CID]) async throws -> [UInt8] {
        if let block = try await search(for: cid) { return block }
        return try await request(cid, soon: soon())
    }

    /// Downloads a block that is out of order, and leaves the archive where it is.
    func request(_ cid: CID, soon: [CID] = []) async throws -> [UInt8] {
        let block = try await blocks.block(cid, soon: soon)
        meter.add(block.count)
        return block
    }

    /// Skips to a block in the archive. The archive stays open only if it has the block.
    private func search(for cid: CID) async throws -> [UInt8]? {
        guard var remaining = archive.take() else { return nil }
        do {
            while let section = try await remaining.next() {
                guard section.cid == cid else { continue }
                archive = remaining
                return section.block
            }
        } catch ClientError.connectionLost {
            // The service also ends an archive at a corrupt block. A request for it reports why.
        }
        return nil
    }
}

import IngestAPI
import IngestClient
import Multiformats

/// Gives verified blocks to whoever walks a DAG depth first: from an archive that comes in the same
/// order, and some at once where the archive has them elsewhere or has ended early.
final class BlockSource: BlockSupply {
    /// Nil once the connection broke.
    private var archive: VerifiedArchive?
    private let client: ServiceClient
    private var blocks: BlockPrefetch
    /// What the blocks so far link to and nobody has asked for, the next one last.
    private var upcoming: [CID] = []
    /// A service that is upgraded is away for a moment.
    private var retries = Retries(
        patience: .seconds(300), waitsForService: true, notify: Console.notify)

    init(_ archive: VerifiedArchive, _ client: ServiceClient) {
        self.archive = archive
        self.client = client
        blocks = BlockPrefetch(client)
    }

    deinit { blocks.cancel() }

    func block(_ cid: CID) async throws -> [UInt8] {
        if let data = cid.identityData { return data }
        let isExpected = upcoming.isEmpty || expect(cid)
        let block = try await load(cid)
        // Whoever reads it says what is wrong with it.
        if isExpected, cid.codec == .dagPB, let node = try? DagPBNode(decoding: block) {
            upcoming += node.links.reversed().map(\.cid).filter { $0.identityData == nil }
        }
        return block
    }

    /// - Returns: Whether it was linked to; what was passed over before it is not wanted any more.
    private func expect(_ cid: CID) -> Bool {
        guard let index = upcoming.lastIndex(of: cid) else { return false }
        upcoming.removeSubrange(index...)
        return true
    }

    private func load(_ cid: CID) async throws -> [UInt8] {
        do {
            // What is passed over is linked in a way that needs no bytes, such as a link to nothing.
            while let section = try await archive?.next() {
                if section.cid == cid { return section.block }
            }
        } catch ClientError.connectionLost {
            // The service cuts an archive where a block is damaged; asked for that block, it says so.
            archive = nil
        }
        while true {
            do {
                let soon = upcoming.suffix(BlockPrefetch.windowCount).reversed()
                let block = try await blocks.block(cid, soon: Array(soon))
                retries.noteProgress()
                return block
            } catch let error as ClientError where error.isOfService {
                // The others have failed as well, or will.
                blocks.cancel()
                blocks = BlockPrefetch(client)
                try await retries.wait(after: error)
            } catch ClientError.refused(let document)
                where document.type == ErrorCode.internalError.type
            {
                // The service refuses to send what it finds damaged.
                throw CommandOutcome(.verificationFailed, document.message)
            }
        }
    }
}

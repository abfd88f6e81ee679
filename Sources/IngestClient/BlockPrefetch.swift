import AsyncSupport
import Importer
import Multiformats

/// Verified blocks one by one, with those that will be wanted soon already on their way.
///
/// It suits the content of files, where concurrent connections raise the rate. `TreeBatches` reads
/// directories.
package final class BlockPrefetch {
    /// Requests at once.
    package static let windowCount = 16
    /// Blocks of outer levels wait while a walk descends, and skipped blocks are never taken.
    private static let heldLimit = 3 * windowCount

    private let requests: Lookahead<CID, [UInt8]>
    private let directories: TreeBatches
    /// The pending requests, oldest first.
    private var order: [CID] = []
    /// The block of the last call, if that call threw.
    private var failed: CID?

    package init(_ client: ServiceClient, in dataset: CID, scope: ShardScope = .all) {
        requests = Lookahead {
            try await client.loadVerifiedBlock($0, in: dataset, scope: scope)
        }
        directories = TreeBatches(DirectBlocks(client, in: [dataset]))
    }

    /// - Parameter soon: What will be wanted after it.
    package func block(_ cid: CID, soon: [CID]) async throws -> [UInt8] {
        if failed.take() == cid {
            // This is a retry. Requests from before it have probably failed for the same reason.
            requests.keep([])
            order = []
        }
        let wanted = [cid] + soon.prefix(Self.windowCount - 1)
        for one in wanted where !requests.contains(one) {
            if order.count >= Self.heldLimit,
                let stale = order.firstIndex(where: { !wanted.contains($0) })
            {
                requests.cancel(order.remove(at: stale))
            }
            requests.start(one)
            order.append(one)
        }
        order.removeAll { $0 == cid }
        do {
            return try await requests.response(to: cid)
        } catch {
            failed = cid
            throw error
        }
    }

    /// Visits the entries of a directory in stored order, from the shards of any scope.
    func forEachEntry(of directory: CID, _ visit: (DirectoryEntry) throws -> Void) async throws {
        let first = try await block(directory, soon: [])
        try await directories.forEachEntry(of: directory, block: first, visit)
    }
}

extension ServiceClient {
    /// One block, verified.
    package func loadVerifiedBlock(
        _ cid: CID, in dataset: CID? = nil, from peer: String? = nil, scope: ShardScope = .all
    )
        async throws -> [UInt8]
    {
        if let data = cid.identityData { return data }
        let block = try await loadBlock(cid, in: dataset, from: peer, scope: scope)
        guard try block.withUnsafeBytes({ try BlockVerifier().verify(cid, $0) }) else {
            throw VerificationError.wrongBytes(cid)
        }
        return block
    }
}

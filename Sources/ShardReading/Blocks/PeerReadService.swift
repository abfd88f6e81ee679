import AsyncSupport
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardStorage

/// Responds to the read requests of other peers.
package struct PeerReadService: Sendable {
    private static let catchUpTimeout = Duration.seconds(5)

    private let reader: BlockReader
    private let makeReadable: @Sendable () async throws -> Void

    /// - Parameter makeReadable: Adds the shards of newly committed roots to the block catalogue.
    package init(reader: BlockReader, makeReadable: @escaping @Sendable () async throws -> Void) {
        self.reader = reader
        self.makeReadable = makeReadable
    }

    /// - Returns: The response body in pieces, so that shard data is not copied.
    package func respond(to request: ByteBuffer) async throws -> [ByteBuffer] {
        switch try PeerReadRequest(decoding: request) {
        case .ranges(let extents):
            let runs = try await reader.shards.files.readLocally(extents).map {
                outcome -> ByteBuffer? in
                if case .read(let bytes, _) = outcome { bytes } else { nil }
            }
            let statuses: [UInt8] = runs.map { $0 == nil ? 0 : 1 }
            return [ByteBuffer(bytes: statuses)] + runs.compactMap { $0 }
        case .search(let cid, let index):
            return [try await search(cid, asOf: index).encoded]
        case .inspect(let copy):
            reader.environment.storage.store.noteSuspicion(of: copy)
            return []
        }
    }

    private func search(_ cid: CID, asOf index: LogIndex) async throws -> SearchResponse {
        if let response = try await reader.searchCatalogue(for: cid) { return response }
        try await catchUp(to: index)
        try await makeReadable()
        if let response = try await reader.searchCatalogue(for: cid) { return response }
        return SearchResponse(roots: try await reader.rootsInLocalIndexes(listing: cid))
    }

    private func catchUp(to index: LogIndex) async throws {
        let driver = reader.environment.driver
        if driver.position.applied < index, driver.isLogReachable {
            try await withTimeout(Self.catchUpTimeout) { try await driver.waitUntilApplied(index) }
        }
        guard driver.position.applied >= index else { throw ShardIntakeError.behind(index) }
    }
}

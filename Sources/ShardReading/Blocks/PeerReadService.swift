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
        case .ranges(let extents, let disk):
            return try await read(extents, on: disk ?? reader.environment.peer)
        case .search(let cid, let index):
            return [try await search(cid, asOf: index).encoded]
        case .inspect(let copy, let disk):
            let environment = reader.environment
            environment.storage(of: disk ?? environment.peer)?.store.noteSuspicion(of: copy)
            return []
        case .audit(let cid, let index):
            try await catchUp(to: index)
            try await makeReadable()
            return [try await reader.auditLocalBlock(cid, leases: nil)]
        }
    }

    private func read(_ extents: [PeerReadRequest.Extent], on holder: PeerID) async throws
        -> [ByteBuffer]
    {
        var statuses: [PeerReadRequest.Status] = []
        var runs: [ByteBuffer] = []
        for outcome in try await reader.shards.files.readLocally(extents, on: holder) {
            switch outcome {
            case .read(let bytes, _):
                statuses.append(.read)
                runs.append(bytes)
            case .unreadable: statuses.append(.unreadable)
            case .unreachable: statuses.append(.offline)
            }
        }
        return [ByteBuffer(bytes: statuses.map(\.rawValue))] + runs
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

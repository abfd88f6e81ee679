import IngestAPI
import Multiformats

/// Provides unverified blocks to concurrent tasks.
package protocol BlockListSupply: Sendable {
    func block(_ cid: CID) async throws -> [UInt8]

    /// The first `BlockList.prefixByteCount` bytes of a block; `nil` if they cannot be read.
    func prefix(of cid: CID) async -> [UInt8]?

    /// The parts for the first items, at least one. A part is `nil` if its block must be requested
    /// alone, which reports the cause.
    ///
    /// - Parameter items: From 1 to `BlockList.itemLimit`.
    func parts(_ items: [BlockList.Item]) async throws -> [BlockList.Part?]
}

/// Requests blocks from a service, without retries.
package struct DirectBlocks: BlockListSupply {
    /// The parts, and at most 8 bytes of framing for each.
    private static let bodyByteLimit = BlockList.responseByteLimit + 8 * BlockList.itemLimit

    private let client: ServiceClient
    private let roots: [CID]

    /// - Parameter roots: Those whose indexes locate the blocks, at most `BlockList.rootLimit`.
    package init(_ client: ServiceClient, in roots: [CID]) {
        self.client = client
        self.roots = roots
    }

    package func block(_ cid: CID) async throws -> [UInt8] {
        try await client.loadBlock(cid, in: roots.first)
    }

    package func prefix(of cid: CID) async -> [UInt8]? {
        // After a failure the whole block is requested, which retries or reports it.
        try? await client.loadBlock(
            cid, in: roots.first, prefixByteCount: BlockList.prefixByteCount)
    }

    package func parts(_ items: [BlockList.Item]) async throws -> [BlockList.Part?] {
        let query = roots.map { QueryItem(name: "root", value: "\($0)") }
        var request = client.request(.POST, BlockList.path, query)
        request.body = .bytes(BlockList.encodeRequest(items))
        let body: [UInt8]
        do {
            body = try await client.call(request, byteCountLimit: Self.bodyByteLimit).bytes
        } catch let error as ClientError where !error.isOfService {
            // A proxy may refuse the method or the body, and the read-only listener has no such route.
            return items.map { _ in nil }
        }
        do {
            return try body.withUnsafeBytes { try BlockList.decodeResponse($0, to: items) }
        } catch {
            throw ClientError.notUnderstood(
                address: client.address, what: "the list of blocks is malformed")
        }
    }
}

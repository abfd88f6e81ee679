import AsyncHTTPClient
import FileImport
import IngestAPI
import Multiformats
import NIOHTTP1
import Spill

/// The blocks of a base that an upload may omit, as multihash keys in a table that spills to disk.
final class BaseBlocks {
    private static let keyByteCount = 32

    let root: CID
    /// Whether everything below a listed block is listed too.
    private(set) var isComplete: Bool
    /// Otherwise it has only what the hash cache and `lookUp` have added so far.
    var isExhaustive = true
    /// The number of keys beyond which the list costs the service less than further lookups.
    var lookupBudget = 4 * BaseDocument.lookupLimit
    private let query: [QueryItem]
    private let table: SpillTable
    private var partialKey: [UInt8] = []

    /// - Parameter hold: The upload that holds the base.
    init(root: CID, heldBy hold: String? = nil, isComplete: Bool, scratch: any ScratchSpace) {
        self.root = root
        query = ServiceClient.items(["upload": hold])
        self.isComplete = isComplete
        table = SpillTable(
            scratch: scratch, filterByteLimit: SpillTable.perBlockFilterByteLimit,
            seed: UInt64.random(in: 0...UInt64.max))
    }

    /// Stands in for a base when an upload without one is planned.
    static func none(scratch: any ScratchSpace) -> BaseBlocks {
        BaseBlocks(root: .placeholder, isComplete: true, scratch: scratch)
    }

    var isNone: Bool { root.isPlaceholder }

    static func download(
        _ root: CID, heldBy hold: String?, _ client: ServiceClient, scratch: any ScratchSpace
    ) async throws -> BaseBlocks {
        let blocks = BaseBlocks(root: root, heldBy: hold, isComplete: false, scratch: scratch)
        try await blocks.download(client)
        return blocks
    }

    /// Adds at least those of the blocks that the base has.
    func lookUp(_ cids: [CID], _ client: ServiceClient) async throws {
        guard cids.count <= lookupBudget else { return try await download(client) }
        var request = client.request(.POST, "/bases/\(root)/lookup", query)
        request.body = .bytes(cids.flatMap(\.multihashKey32.bytes))
        let flags = try await client.call(request).bytes
        guard flags.count == cids.count else {
            throw ClientError.notUnderstood(address: client.address, what: "a block lookup")
        }
        for (cid, flag) in zip(cids, flags) where flag == 1 { try insert(cid) }
        lookupBudget -= cids.count
    }

    /// The blocks in the sealed shards of an open upload.
    ///
    /// - Parameter check: Gets the size of the shards that the list lacks because peers are down.
    static func sealed(
        in upload: String, _ client: ServiceClient, scratch: any ScratchSpace,
        check: (_ offlineByteCount: UInt64) throws -> Void
    ) async throws -> BaseBlocks {
        let path = APIPath.upload(escaped(upload)) + "/blocks"
        let response = try await client.execute(client.request(.GET, path))
        let offline = response.headers.first(name: "Upload-Offline-Bytes").flatMap { UInt64($0) }
        try check(offline ?? 0)
        let blocks = none(scratch: scratch)
        try await blocks.addKeys(ContentStream(response.body, client), from: client)
        return blocks
    }

    private func download(_ client: ServiceClient) async throws {
        let response = try await client.execute(
            client.request(.GET, "/bases/\(root)/blocks", query))
        try await addKeys(ContentStream(response.body, client), from: client)
        isComplete = response.headers.first(name: "Base-Complete") == "?1"
        isExhaustive = true
    }

    private func addKeys(_ body: ContentStream, from client: ServiceClient) async throws {
        var stream = body
        partialKey = []
        while let piece = try await stream.next() { try add(piece.withBytes { Array($0) }) }
        guard partialKey.isEmpty else {
            throw ClientError.notUnderstood(address: client.address, what: "a truncated block list")
        }
    }

    func insert(_ cid: CID) throws { try table.insert(SpillKey(cid.multihashKey32), 0) }

    func contains(_ cid: CID) throws -> Bool { try contains(key: cid.multihashKey32) }

    func contains(key: Key32) throws -> Bool { try table.lookup(SpillKey(key)) != nil }

    /// Adds concatenated keys, which may be split anywhere between calls.
    func add(_ bytes: [UInt8]) throws {
        let all = partialKey + bytes
        let end = all.count - all.count % Self.keyByteCount
        try all.withUnsafeBytes { buffer in
            for start in stride(from: 0, to: end, by: Self.keyByteCount) {
                let key = UnsafeRawBufferPointer(
                    rebasing: buffer[start..<start + Self.keyByteCount])
                try table.insert(SpillKey(Key32(bytes: key)), 0)
            }
        }
        partialKey = Array(all[end...])
    }
}

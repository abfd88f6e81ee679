import AsyncHTTPClient
import Multiformats
import NIOHTTP1
import PosixIO
import Spill

/// The blocks of a base that an upload may omit, as multihash keys in a table that spills to disk.
final class BaseBlocks {
    private static let keyByteCount = 32
    private static let bufferByteCount = 1 << 20

    let root: CID
    /// Whether everything below a listed block is listed too.
    let isComplete: Bool
    private let table: SpillTable
    private var partialKey: [UInt8] = []

    init(root: CID, isComplete: Bool, scratch: any ScratchSpace) {
        self.root = root
        self.isComplete = isComplete
        table = SpillTable(scratch: scratch, seed: UInt64.random(in: 0...UInt64.max))
    }

    static func download(
        _ root: CID, _ client: ServiceClient, scratch: any ScratchSpace
    ) async throws -> BaseBlocks {
        let response = try await client.execute(client.request(.GET, "/bases/\(root)/blocks"))
        let blocks = BaseBlocks(
            root: root, isComplete: response.headers.first(name: "Base-Complete") == "?1",
            scratch: scratch)
        var stream = ContentStream(response.body, client)
        while let piece = try await stream.next() { try blocks.add(piece.withBytes { Array($0) }) }
        guard blocks.partialKey.isEmpty else {
            throw ClientError.notUnderstood(address: client.address, what: "a truncated block list")
        }
        return blocks
    }

    func contains(_ cid: CID) throws -> Bool {
        try table.lookup(SpillKey(cid.multihashKey32)) != nil
    }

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

    func load(from path: String) throws {
        let file = try FileDescriptor(path, for: .read)
        let end = try file.loadByteCount()
        for offset in stride(from: 0, to: end, by: Self.bufferByteCount) {
            try add(file.readAll(count: min(Self.bufferByteCount, end - offset), at: offset))
        }
    }

    /// A resumed upload must omit the same blocks, although the service's list may have changed.
    func save(to path: String) throws {
        try FileSystem.removeFile(path)
        let file = try FileDescriptor(path, for: .create, permissions: 0o600)
        var words: [UInt64] = []
        func flush() throws {
            try words.withUnsafeBytes { try file.writeAll($0) }
            words.removeAll(keepingCapacity: true)
        }
        try table.forEachSorted { key, _ in
            for word in [key.word0, key.word1, key.word2, key.word3] {
                words.append(word.bigEndian)
            }
            if words.count * 8 >= Self.bufferByteCount { try flush() }
        }
        try flush()
        try file.synchronize()
    }
}

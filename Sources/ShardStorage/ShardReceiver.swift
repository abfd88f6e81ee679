import Multiformats
import NIOCore
import PosixIO
import ShardPlanner

/// Takes one shard as it arrives from another peer, verifies every block and writes the same file
/// that the sender has. One task uses it.
package final class ShardReceiver {
    private let shard: CID
    private let writer: ShardWriter
    private let workers: WorkerPool
    private var reader = CARReader()
    private var order: ShardOrder

    /// - Parameter blockCount: Blocks of the data, as the sender announced them.
    package init(shard: CID, blockCount: Int, writer: ShardWriter, workers: WorkerPool) {
        self.shard = shard
        self.writer = writer
        self.workers = workers
        order = ShardOrder(shard: shard, blockCount: blockCount)
    }

    package func take(_ piece: ByteBuffer) async throws {
        let sections = try sections(in: piece)
        guard !sections.isEmpty else { return }
        try await workers.run { try Self.verify(sections) }
        for section in sections { try await add(section) }
    }

    /// Makes the file durable in staging.
    package func finish() async throws -> StagedShard {
        do {
            try reader.finish()
        } catch {
            throw ShardContentError.malformed(error)
        }
        try order.finish()
        return try await writer.seal(listNodes: order.last)
    }

    /// Waits for writes under way.
    package func abandon() async { await writer.abandon() }

    private func sections(in piece: ByteBuffer) throws -> [CARReader.Section] {
        do {
            return try piece.withUnsafeReadableBytes { bytes in
                try reader.feed(bytes).compactMap { event in
                    switch event {
                    case .header(let header):
                        guard header.roots.count == 1 else {
                            throw ShardContentError.wrongRoots(expected: shard)
                        }
                        guard header.roots[0] == shard else {
                            throw ShardContentError.differs(
                                expected: shard, found: header.roots[0])
                        }
                        return nil
                    case .section(let section): return section
                    }
                }
            }
        } catch let error as CARError {
            throw ShardContentError.malformed(error)
        }
    }

    private static func verify(_ sections: [CARReader.Section]) throws {
        let verifier = BlockVerifier()
        for section in sections {
            let isIntact = try section.block.withUnsafeBytes {
                try verifier.verify(section.cid, $0)
            }
            guard isIntact else {
                throw ShardContentError.wrongHash(section.cid, offset: section.offset)
            }
        }
    }

    private func add(_ section: CARReader.Section) async throws {
        // List nodes are written as soon as the blocks tell what they are.
        guard case .block(let leaf) = try order.take(section.cid) else { return }
        try checkRoom(for: section.cid, byteCount: section.block.count)
        try await write(section)
        if let leaf { try await append(leaf: leaf) }
        let lastByteCount = order.last.reduce(0) {
            $0 + ShardFormat.byteCount(of: $1.cid, blockByteCount: $1.bytes.count)
        }
        try checkRoom(byteCount: lastByteCount)
    }

    private func append(leaf: ListNodeBlock) async throws {
        try checkRoom(for: leaf.cid, byteCount: leaf.bytes.count)
        try await writer.append(listNode: leaf)
    }

    /// Refuses what would make the file longer than what is reserved for it.
    private func checkRoom(for cid: CID, byteCount: Int) throws {
        try checkRoom(byteCount: ShardFormat.byteCount(of: cid, blockByteCount: byteCount))
    }

    private func checkRoom(byteCount: Int) throws {
        guard writer.fileByteCount + byteCount <= writer.reservedByteCount else {
            throw ShardContentError.largerThanReserved(byteCount: writer.reservedByteCount)
        }
    }

    private func write(_ section: CARReader.Section) async throws {
        let copy = UnsafeMutableRawBufferPointer.allocate(
            byteCount: section.block.count, alignment: 16)
        defer { copy.deallocate() }
        copy.copyBytes(from: section.block)
        let none = UnsafeRawBufferPointer(start: nil, count: 0)
        try await writer.append(section.cid, none, UnsafeRawBufferPointer(copy), none)
    }
}

import ClusterCore
import Importer
import Multiformats
import NIOCore
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Why a block cannot be given to a reader.
package enum BlockReadError: Error, CustomStringConvertible {
    case notFound(CID)
    case tooLarge(CID, byteCount: Int)
    /// The bytes on disk do not match the CID.
    case corrupt(CID, shard: CID)

    package var description: String {
        switch self {
        case .notFound(let cid):
            "block \(cid) was not found in any committed root on a reachable peer"
        case .tooLarge(let cid, let byteCount):
            """
            block \(cid) has \(byteCount) bytes; the largest block that can be served has \
            \(ReadingLimits.maximumBlockByteCount)
            """
        case .corrupt(let cid, let shard):
            """
            block \(cid) in shard \(shard) does not match its CID: the shard file is corrupt; \
            run `ingest-cli verify` to list all corrupt blocks
            """
        }
    }
}

/// Fetches blocks from the shards on disk, on workers, and verifies each against its CID.
package struct BlockReader: Sendable {
    package let store: ShardStore
    package let workers: WorkerPool
    /// Finds the blocks that are derived from the state instead of stored in a shard.
    package let listNode: @Sendable (CID) async -> [UInt8]?
    /// This peer.
    package let peer: PeerID
    /// `nil` where there are no other peers.
    package var remote: RemoteBlocks?
    /// The peer whose copies are read; `nil` when any will do.
    package var source: PeerID?
    /// What keeps readable what is removed meanwhile, until nobody reads with this any more.
    package var lease: ReadLease?
    /// Told of damage here that a copy elsewhere made good.
    package var whenDamaged: @Sendable (any Error) -> Void = { _ in }

    /// Starts to fetch a block; its bytes are verified.
    package func start(_ cid: CID) -> Completion<ByteBuffer> {
        workers.start { [store, lease] in try Self.load(cid, from: store, lease) }
    }

    /// Fetches a block, from whichever peer has it, and waits for it.
    package func block(_ cid: CID) async throws -> ByteBuffer {
        if let source, source != peer { return try await block(cid, from: source) }
        do {
            return try await localBlock(cid)
        } catch {
            guard source == nil, let remote, Self.otherCopiesMayDo(after: error) else {
                throw error
            }
            guard
                let bytes = try await remote.load(
                    cid, limit: ReadingLimits.maximumBlockByteCount)
            else { throw error }
            if case BlockReadError.notFound = error {} else { whenDamaged(error) }
            return bytes
        }
    }

    private func block(_ cid: CID, from other: PeerID) async throws -> ByteBuffer {
        let limit = ReadingLimits.maximumBlockByteCount
        guard let bytes = try await remote?.load(cid, limit: limit, from: other) else {
            throw BlockReadError.notFound(cid)
        }
        return bytes
    }

    /// Whether the block may be whole elsewhere.
    private static func otherCopiesMayDo(after error: any Error) -> Bool {
        switch error {
        case BlockReadError.tooLarge, is CancellationError: false
        default: true
        }
    }

    /// Fetches a block from this peer alone.
    package func localBlock(_ cid: CID) async throws -> ByteBuffer {
        if let data = cid.identityData { return ByteBuffer(bytes: data) }
        do {
            return try await start(cid).value()
        } catch BlockReadError.notFound {
            if let bytes = await listNode(cid) { return ByteBuffer(bytes: bytes) }
            throw BlockReadError.notFound(cid)
        }
    }

    private static func load(
        _ cid: CID, from store: ShardStore, _ lease: ReadLease?
    ) throws -> ByteBuffer {
        guard let location = try store.locate(cid, for: lease) else {
            throw BlockReadError.notFound(cid)
        }
        guard location.byteCount <= ReadingLimits.maximumBlockByteCount else {
            throw BlockReadError.tooLarge(cid, byteCount: location.byteCount)
        }
        var buffer = ByteBufferAllocator().buffer(capacity: location.byteCount)
        let isIntact = try buffer.writeWithUnsafeMutableBytes(
            minimumWritableBytes: location.byteCount
        ) { space in
            let block = UnsafeMutableRawBufferPointer(rebasing: space[..<location.byteCount])
            do {
                guard try location.read(cid, into: block) else {
                    throw BlockReadError.corrupt(cid, shard: location.shard)
                }
            } catch {
                if error is BlockReadError || (error as? PosixIO.IOError)?.isDamage == true {
                    store.noteDamage(at: location)
                }
                throw error
            }
            return location.byteCount
        }
        precondition(isIntact == location.byteCount)
        return buffer
    }
}

/// What all readers together have fetched before it is wanted.
private enum ReadAhead {
    /// Blocks of at most 2 MiB. Whoever gets none of them fetches one block after the other.
    private static let limit = 64
    private static let count = Atomic(0)

    /// The part of one reader.
    final class Part {
        private var heldCount = 0

        func take() -> Bool {
            guard ReadAhead.count.add(1, ordering: .relaxed).newValue <= ReadAhead.limit else {
                ReadAhead.count.subtract(1, ordering: .relaxed)
                return false
            }
            heldCount += 1
            return true
        }

        func give(downTo count: Int) {
            let surplus = heldCount - count
            guard surplus > 0 else { return }
            heldCount = count
            ReadAhead.count.subtract(surplus, ordering: .relaxed)
        }

        deinit { give(downTo: 0) }
    }
}

/// Fetches the blocks a walk will want before it asks for them, a bounded number at once.
package struct BlockPrefetcher {
    /// Blocks under way or waiting; with blocks of 1 MiB, 8 MiB a reader.
    package static let windowBlockCount = 8

    private enum Fetch {
        /// From this peer's disk: without a task, which is cheaper.
        case local(Completion<ByteBuffer>)
        case anywhere(Task<ByteBuffer, any Error>)

        func value() async throws -> ByteBuffer {
            switch self {
            case .local(let completion): try await completion.value()
            case .anywhere(let task): try await task.value
            }
        }
    }

    private let reader: BlockReader
    private var underWay: [(cid: CID, fetch: Fetch)] = []
    /// For all of them but the first.
    private let ahead = ReadAhead.Part()

    package init(_ reader: BlockReader) {
        self.reader = reader
    }

    /// Starts on blocks that will be wanted soon, as far as the window allows.
    package mutating func expect(_ cids: [CID]) {
        for cid in cids where underWay.count < Self.windowBlockCount {
            if underWay.contains(where: { $0.cid == cid }) { continue }
            guard underWay.isEmpty || ahead.take() else { return }
            if reader.remote == nil {
                underWay.append((cid, .local(reader.start(cid))))
            } else {
                underWay.append((cid, .anywhere(Task { [reader] in try await reader.block(cid) })))
            }
        }
    }

    /// The block that is wanted now. What was expected before it is forgotten.
    package mutating func take(_ cid: CID) async throws -> ByteBuffer {
        guard let index = underWay.firstIndex(where: { $0.cid == cid }) else {
            return try await reader.block(cid)
        }
        let fetch = underWay[index].fetch
        underWay.removeFirst(index + 1)
        ahead.give(downTo: max(0, underWay.count - 1))
        do {
            return try await fetch.value()
        } catch BlockReadError.notFound {
            // Nodes of a cluster DAG are made, not stored.
            return try await reader.block(cid)
        }
    }
}

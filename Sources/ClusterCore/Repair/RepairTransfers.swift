import AsyncSupport
import ErasureCoding
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardReading
import ShardStorage

/// Produces the files of a repair. Every new file passes through intake, which verifies it against
/// its CID, makes it durable and signs a receipt.
struct RepairTransfers: Sendable {
    typealias Slot = RepairWorkflow.Slot

    let environment: TransferEnvironment
    let reader: BlockReader
    /// This holder's current share of the memory for reading fragments ahead.
    let bufferByteCount: @Sendable () -> Int

    private var storage: LocalStorage { environment.storage }
    private var peer: PeerID { environment.id }

    func send(_ copy: ShardCopyID, to target: PeerRecord, _ slot: Slot) async throws -> Receipt {
        let body = ShardPieces(shard: try await open(copy), workers: storage.workers)
        return try await store(body, as: slot.file, on: target, slot)
    }

    func assemble(_ slot: Slot) async throws -> Receipt {
        let shard = try await reader.open(slot.file.cid)
        let blocks = AssembledShard(description: slot.file) { try await shard.block($0) }
        return try await store(blocks, as: slot.file, slot)
    }

    func rebuild(_ number: Int, from sources: FragmentSources, _ slot: Slot) async throws -> Receipt
    {
        let fragment = RebuiltFragment(cid: slot.file.cid, number: number, rows: rows(of: sources))
        return try await store(fragment, as: slot.file, isStream: true, slot)
    }

    /// The CID of a fragment that no disk has.
    func name(_ number: Int, from sources: FragmentSources) async throws -> CID {
        var fragment = RebuiltFragment(
            cid: sources.shard.cid, number: number, rows: rows(of: sources)
        )
        .makeAsyncIterator()
        while try await fragment.next() != nil {}
        return fragment.framer.finish(sources.layout).cid
    }

    func decode(_ sources: FragmentSources, _ slot: Slot) async throws -> Receipt {
        try await store(DecodedShard(rows: rows(of: sources)), as: slot.file, slot)
    }

    func verify(_ sources: FragmentSources) async throws {
        let check = ShardContentCheck(sources.shard)
        for try await piece in DecodedShard(rows: rows(of: sources)) {
            try await storage.hashers.run {
                try piece.withUnsafeReadableBytes { try check.feed($0) }
            }
        }
        try check.finish()
    }

    func encode(
        _ copy: ShardCopyID, as code: FragmentCode, on targets: [PeerRecord], _ slot: Slot
    ) async throws -> CodedShard {
        let file = try await open(copy)
        let fragments = try await SpooledFragment.describeAll(
            of: file, shard: slot.file, code: code, workers: storage.workers)
        var receipts: [Receipt] = []
        for (number, target) in targets.enumerated() {
            let body = try SpooledFragment(
                number, of: file, code: code, workers: storage.workers)
            receipts.append(
                try await store(body, as: fragments[number], isStream: true, on: target, slot))
        }
        return CodedShard(
            shard: slot.file, fragments: fragments, format: code.format, receipts: receipts)
    }

    func adopt(_ kept: ShardCopyID, generation: Int, _ slot: Slot) async throws -> Receipt {
        let copy = try await storage.workers.run {
            try storage.store.renew(kept, generation: generation)
        }
        defer { environment.claims.leave(copy, of: slot.upload, number: 0) }
        try await environment.reconciler.noteRenewal(of: kept, as: copy)
        return Receipt(
            peer: peer, storageID: environment.storageID, generation: copy.generation,
            fileByteCount: slot.file.fileByteCount)
    }

    private func rows(of sources: FragmentSources) -> FragmentRowReader {
        FragmentRowReader(
            sources, files: reader.shards, hashers: storage.hashers,
            bufferByteCount: bufferByteCount())
    }

    private func open(_ copy: ShardCopyID) async throws -> ShardFile {
        guard let file = try await storage.workers.run({ try storage.store.file(of: copy) }) else {
            throw TransferFailure(
                "shard \(copy.shard) is missing from this server's disk; run ingest-cli scrub")
        }
        return file
    }

    /// - Parameter target: `nil` for this peer.
    private func store<Body: AsyncSequence & Sendable>(
        _ body: Body, as file: ShardDescription, isStream: Bool = false,
        on target: PeerRecord? = nil, _ slot: Slot
    ) async throws -> Receipt where Body.Element == ByteBuffer {
        let transfer = ShardTransfer(
            upload: slot.upload, number: 0,
            framing: isStream ? .stream : .archive(shard: file.cid, blockCount: file.blockCount),
            allocationVersion: slot.allocationVersion, attempt: environment.attempts.nextNumber(),
            minimumIndex: slot.minimumIndex)
        guard let target, target.peer != peer else {
            return try await ShardIntake(environment).take(transfer, body: body)
                .verified(
                    shard: file.cid, upload: slot.upload, number: 0, from: peer,
                    signedBy: environment.identity.peer)
        }
        do {
            return try await environment.router.store(
                transfer, body: body, as: file.cid, on: target)
        } catch {
            throw TransferFailure(cause: error, sendingTo: target.peer)
        }
    }
}

import AsyncSupport
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// Stores incoming shard files under `IntakeRules`.
package struct ShardIntake: Sendable {
    private static let catchUpTimeout = Duration.seconds(10)

    private let environment: TransferEnvironment
    private let staging: StagingArea
    private let hashers: WorkerPool?
    /// Receipts for the daemon itself need no signature.
    var signsReceipts = true
    private var storage: LocalStorage { environment.storage }

    package init(_ environment: TransferEnvironment) {
        self.environment = environment
        staging = environment.storage.store.staging
        hashers = environment.storage.hashers
    }

    /// Stores the files that this daemon's uploads produce. It has just computed their CIDs from the same
    /// memory, so the blocks are not hashed again.
    init(forOwnBlocks environment: TransferEnvironment) {
        self.environment = environment
        // In the data directory, the spool of the shard has the plain name.
        let area = environment.storage.store.staging
        staging = environment.reconciler.isDisk ? area : area.ownFragments
        hashers = nil
    }

    /// Waits until this peer has applied the log up to the index of a request.
    ///
    /// - Throws: `ShardIntakeError.behind` after a timeout.
    package func catchUp(to index: LogIndex) async throws {
        guard environment.driver.position.applied < index else { return }
        let applied: Void? = try await withTimeout(Self.catchUpTimeout) {
            try await environment.driver.waitUntilApplied(index)
        }
        if applied == nil { throw ShardIntakeError.behind(index) }
    }

    /// Stores a shard durably and signs a receipt. The file stays claimed until its upload ends.
    ///
    /// - Parameter executor: The thread on which `body` arrives, if there is one.
    package func take<Body: AsyncSequence & Sendable>(
        _ transfer: ShardTransfer, body: Body, on executor: (any TaskExecutor)? = nil
    ) async throws -> SignedReceipt where Body.Element == ByteBuffer {
        try await catchUp(to: transfer.minimumIndex)
        let byteCount = try await environment.driver.read { [id = environment.id] in
            try IntakeRules.admit(transfer, on: id, in: $0)
        }
        return try await environment.attempts.runExclusively(transfer) {
            let place = ReceivedShards.Place(upload: transfer.upload, number: transfer.number)
            // The reconciler skips an upload that ends while one of its shards is arriving.
            defer { environment.reconciler.wake() }
            do {
                guard storage.received.begin(place) else {
                    throw ShardIntakeError.busy(transfer.upload, number: transfer.number)
                }
                do {
                    let staged = try await receive(
                        transfer, body, on: executor, reservedByteCount: byteCount)
                    return try await store(staged, of: transfer, at: place)
                } catch {
                    storage.received.failed(place)
                    throw error
                }
            } catch let error as PosixIO.IOError {
                environment.watch.requestProbe()
                throw error
            }
        }
    }

    /// Like `take(_:body:on:)`, for one request of a stream that outlives a broken connection.
    package func take(
        _ transfer: ShardTransfer, at continuation: ShardTransfer.Continuation,
        from request: any StreamRequest, on executor: (any TaskExecutor)? = nil
    ) async throws -> SignedReceipt {
        let part = ContinuedStream.Part(request: request, continuation: continuation)
        return try await environment.continuedStreams.take(part, of: transfer) {
            ContinuedStream(transfer, timeout: environment.timers.partialFile) {
                [driver = environment.driver, id = environment.id] in
                _ = try await driver.read {
                    try IntakeRules.reservedByteCount(for: transfer, on: id, in: $0)
                }
            }
        } store: {
            try await take(transfer, body: $0, on: executor)
        }
    }

    private func receive<Body: AsyncSequence & Sendable>(
        _ transfer: ShardTransfer, _ body: Body, on executor: (any TaskExecutor)?,
        reservedByteCount: Int
    ) async throws -> StagedShard where Body.Element == ByteBuffer {
        // The writer would create its directories below the mount point of a missing disk.
        let writer = try await staging.makeBufferedWriter(
            upload: transfer.upload.description, number: transfer.number
        ) { try environment.watch.check() }
        writer.reservedByteCount = reservedByteCount
        let receiver = ShardReceiver(transfer.framing, writer: writer, hashers: hashers) {
            needed in
            let known = try await reservation(of: transfer, .plain)
            if known >= needed { return known }
            // The sender extends the reservation first, but its bytes can overtake the log.
            return try await reservation(of: transfer, .linearizable)
        }
        do {
            try await receiver.take(contentsOf: body, on: executor)
            let staged = try await receiver.finish()
            _ = try await reservation(of: transfer, .plain)
            return staged
        } catch {
            await receiver.abandon()
            try await removeStagedFile(of: transfer)
            throw error
        }
    }

    private func store(
        _ staged: StagedShard, of transfer: ShardTransfer, at place: ReceivedShards.Place
    ) async throws -> SignedReceipt {
        let copy = try await install(staged, of: transfer)
        for previous in storage.received.arrived(place, copy) {
            try await environment.claims.releaseClaim(previous)
        }
        return try SignedReceipt(
            environment.receipt(for: copy, of: staged), shard: staged.cid, upload: transfer.upload,
            number: transfer.number, identity: signsReceipts ? environment.identity : nil)
    }

    /// Announces, renames and claims the file.
    private func install(_ staged: StagedShard, of transfer: ShardTransfer) async throws
        -> ShardCopyID
    {
        let claims = environment.claims
        let copy = ShardCopyID(
            shard: staged.cid, generation: try await claims.generation(ofShard: staged.cid))
        try await storage.workers.run {
            try environment.watch.check()
            try storage.received.announce(
                transfer.upload, number: transfer.number, shard: staged.cid)
            _ = try storage.store.install(staged, generation: copy.generation)
        }
        do {
            try await claims.settleDamage(replacedBy: copy)
            let renewal = try await environment.driver.read { [id = environment.id] in
                IntakeRules.renewal(of: copy, on: id, in: $0)
            }
            guard let renewal else { return copy }
            return try await claims.renewClaim(on: copy, generation: renewal)
        } catch {
            try await claims.releaseClaim(copy)
            throw error
        }
    }

    private func reservation(of transfer: ShardTransfer, _ level: ReadLevel) async throws -> Int {
        try await environment.driver.read(level) { [id = environment.id] in
            try IntakeRules.reservedByteCount(for: transfer, on: id, in: $0)
        }
    }

    private func removeStagedFile(of transfer: ShardTransfer) async throws {
        try await storage.workers.run {
            try environment.watch.check()
            try staging.remove(upload: transfer.upload.description, number: transfer.number)
        }
    }
}

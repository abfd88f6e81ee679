import DatasetIndex
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// Writes a sequence of distinct blocks as the placed, sealed shards of one upload.
///
/// One task uses it. A full shard is delivered while the next one fills. After any error except
/// that of `open`, the owner calls `abort` or `suspend`.
///
/// To continue a suspended upload, `replay` its blocks instead of calling `open`, then `resume`.
package final class ShardedWriter {
    /// What a link adds to a list node besides its CID, at most.
    private static let linkOverheadByteCount = 18

    /// Receives a block's position, with the shard's number in this upload, and its bytes unless
    /// they were given in several runs.
    package typealias Placed = (BlockExtent, _ bytes: UnsafeRawBufferPointer?) throws -> Void

    private static var none: UnsafeRawBufferPointer { .init(start: nil, count: 0) }

    package let plan: CommitMachine.Plan
    let driver: CommitDriver
    private var packer: ShardPacker
    private let links = ListNodeBuilder()
    private var listByteCount = 0
    /// No further block follows.
    private var isComplete = false
    // Copied from the machine after each request, so that a block costs no step.
    private var shard: CommitMachine.OpenShard?
    private var allowance = QuotaAllowance.unlimited
    /// The length of the open file that both its reservation and the local disk cover.
    private var writableByteCount = 0
    /// What the new shards take besides their blocks.
    private var overheadByteCount = 0
    /// The peers of the newest shard.
    package private(set) var allocations: [PeerID] = []
    package private(set) var blockCount = 0
    /// Before compression.
    package private(set) var storedByteCount = 0
    /// What the envelopes save.
    private var savedByteCount = 0
    /// `nil` without compression.
    private let queue: CompressionQueue?
    /// The blocks since the last checkpoint or, during a replay, those that are yet to come.
    package var envelopeLog = EnvelopeLog()
    /// Lists the envelopes of a shard that an earlier session has sealed, by their blocks.
    package var loadEnvelopes: ((_ shard: CID) async throws -> [CID: EnvelopeSection])?
    private var sealedEnvelopes: [CID: EnvelopeSection]?
    private let environment: CommitEnvironment
    /// Guards `shard`, `packer`, `links`, `allowance` and `driver` while a shard may be open.
    private let watchdog: ShardWatchdog

    package init(_ plan: CommitMachine.Plan, in environment: CommitEnvironment, log: Logger) {
        self.plan = plan
        driver = CommitDriver(plan, in: environment, log: log)
        packer = ShardPacker(limit: plan.options.shardLimitByteCount)
        queue =
            plan.options.compresses ? CompressionQueue(hashers: environment.storage.hashers) : nil
        self.environment = environment
        watchdog = ShardWatchdog(interval: environment.transfers.timers.streamCheck / 3)
    }

    /// Includes the open shard and the reused ones.
    package var shardCount: Int {
        driver.machine.read { $0.shards.count + ($0.openShard == nil ? 0 : 1) }
    }
    /// Whether `seal` has also completed the upload.
    package var isCompleted: Bool { driver.machine.read(\.isCompleted) }

    /// `storedByteCount` after compression.
    package var compressedByteCount: Int { storedByteCount - savedByteCount }

    private var charge: Charge {
        Charge(blockByteCount: compressedByteCount, overheadByteCount: overheadByteCount)
    }

    /// - Throws: `CommandRefused` if the expected bytes cannot fit.
    package func open() async throws {
        do {
            if queue != nil { try BlockCodec.checkAvailable() }
            try await request(.open)
        } catch {
            await abort(reason: "\(error)")
            throw error
        }
    }

    // MARK: Blocks

    /// Appends a block that consists of three runs of bytes.
    ///
    /// - Parameter placed: With compression it is called later, by `flush` at the latest. The
    ///   counts of this writer include the block from then on.
    package func append(
        _ cid: CID, _ prefix: UnsafeRawBufferPointer, _ payload: UnsafeRawBufferPointer,
        _ suffix: UnsafeRawBufferPointer, placed: @escaping Placed
    ) async throws {
        // Every source of blocks refuses unknown codecs. Such a block could pose as another one.
        guard !cid.isEnvelope else { throw ShardContentError.invalidEnvelope(offset: 0) }
        if let queue {
            let byteCount = prefix.count + payload.count + suffix.count
            // Scans and listings read nodes without libzstd, and they consist mostly of hashes.
            let isNode =
                prefix.isEmpty && Skeleton.includes(cid, head: payload, byteCount: byteCount)
            var sample = isNode ? nil : BlockSample(payload)
            if sample?.isPromising == false { sample = nil }
            guard queue.isBypassed(byteCount: byteCount, sample: sample) else {
                while let batch = try await queue.prepare(forByteCount: byteCount) {
                    try await write(batch)
                }
                return queue.append(cid, [prefix, payload, suffix], sample: sample, placed: placed)
            }
            try await flush()
        }
        let extent = try await write(cid, prefix, payload, suffix, envelope: nil)
        try placed(extent, prefix.isEmpty ? payload : nil)
    }

    package func append(
        _ cid: CID, _ bytes: some Collection<UInt8>, placed: @escaping Placed = { _, _ in }
    ) async throws {
        // Appending suspends, so the bytes need a stable address.
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 16)
        defer { copy.deallocate() }
        copy.copyBytes(from: bytes)
        try await append(cid, Self.none, UnsafeRawBufferPointer(copy), Self.none, placed: placed)
    }

    /// Places the blocks that are still being compressed.
    package func flush() async throws {
        while let batch = try await queue?.drain() { try await write(batch) }
    }

    /// Accounts for a block that an earlier session wrote before its last checkpoint.
    package func replay(_ cid: CID, byteCount: Int) async throws -> BlockExtent {
        let shard = try await place(byteCount: byteCount, isReplay: true).shard
        let envelope = queue == nil ? nil : try envelopeLog.removeFirst()
        return try skip(cid, byteCount: byteCount, envelope: envelope, in: shard)
    }

    /// Starts making the blocks so far durable. Await the result before the next checkpoint.
    package func checkpoint() async throws -> ShardFlush {
        try await flush()
        return try await watchdog.exclusively { try await driver.files.checkpoint() }
    }

    /// - Parameter rest: The `rest` of the earlier session's last `checkpoint`.
    package func resume(rest: [UInt8]) async throws {
        try await request(.resume)
        if shard?.isSealed == false { try await driver.files.resume(rest: rest) }
    }

    // MARK: Completion

    /// Starts delivering the last shard, and returns all shards by number. `seal` must follow.
    package func close() async throws -> [CID] {
        try await closeLastShard { .closeLastShard($0, completion: nil) }
        return driver.machine.read(\.shards)
    }

    /// Waits until all blocks are in sealed shards, and returns those by number.
    ///
    /// - Parameter completion: Saves the command of `finish`, if it succeeds with the last seal.
    package func seal(attempting completion: FinalSeal.Completion? = nil) async throws -> [CID] {
        try await closeLastShard { .closeLastShard($0, completion: completion) }
        try await request(.seal)
        return driver.machine.read(\.shards)
    }

    /// Lists existing shards after the sealed ones.
    package func reuse(_ shards: [CID]) async throws {
        try await request(.reuse(shards))
    }

    /// - Parameter pending: What the upload stores outside its shards.
    package func checkQuota(adding pending: Charge = Charge()) async throws {
        try await watchdog.exclusively {
            try await request(.checkQuota)
            try allowance.check(charge + pending)
        }
    }

    /// Pins the root of a sealed upload.
    package func commit(_ content: CommitMachine.Content, with permit: VersionPermit) async throws {
        try await request(.commit(permit.completing(content)))
    }

    /// Seals the shard of an edit and pins its root, in one command if possible.
    package func sealAndCommit(_ content: CommitMachine.Content, with permit: VersionPermit)
        async throws
    {
        try await closeLastShard { .closeLastShardOfEdit($0, permit.completing(content)) }
        try await request(.seal)
        try await commit(content, with: permit)
    }

    /// Completes a sealed upload that creates no pin.
    package func finish(with command: Command) async throws {
        try await request(.finish(command))
    }

    package func abort(reason: String) async {
        await watchdog.cancel()
        queue?.discard()
        await driver.cleanUp(driver.machine.read { $0.abort(reason: reason) })
    }

    package func suspend() async {
        await watchdog.cancel()
        queue?.discard()
        await driver.cleanUp(driver.machine.read { $0.suspend() })
    }

    // MARK: Packing

    private func write(_ batch: CompressionQueue.Batch) async throws {
        for (entry, section) in zip(batch.entries, batch.sections) {
            let block = batch.block(entry)
            let extent = try await write(
                entry.cid, Self.none, block, Self.none,
                envelope: section.map { ($0, batch.envelope(entry, byteCount: $0.byteCount)) })
            try entry.placed(extent, entry.isFramed ? nil : block)
        }
        withExtendedLifetime(batch) {}
    }

    private func write(
        _ cid: CID, _ prefix: UnsafeRawBufferPointer, _ payload: UnsafeRawBufferPointer,
        _ suffix: UnsafeRawBufferPointer,
        envelope: (section: EnvelopeSection, bytes: UnsafeRawBufferPointer)?
    ) async throws -> BlockExtent {
        try await watchdog.exclusively {
            try await writeExclusively(cid, prefix, payload, suffix, envelope: envelope)
        }
    }

    private func writeExclusively(
        _ cid: CID, _ prefix: UnsafeRawBufferPointer, _ payload: UnsafeRawBufferPointer,
        _ suffix: UnsafeRawBufferPointer,
        envelope given: (section: EnvelopeSection, bytes: UnsafeRawBufferPointer)?
    ) async throws -> BlockExtent {
        let byteCount = prefix.count + payload.count + suffix.count
        try await endShardIfScarce(before: cid, byteCount: byteCount, envelope: given?.section)
        let (shard, isFirst) = try await place(byteCount: byteCount, isReplay: false)
        if shard.isSealed {
            let section = try await sealedEnvelope(of: cid, inShard: shard.number)
            if queue != nil { envelopeLog.append(section) }
            return try skip(cid, byteCount: byteCount, envelope: section, in: shard)
        }
        var (envelope, memory) = (given, AlignedBuffer?.none)
        if queue != nil, isFirst, envelope == nil {
            // A compressed shard differs from the plain one even if none of its blocks shrinks.
            let wrapped = BlockCodec.wrap(cid, [prefix, payload, suffix])
            (envelope, memory) = ((wrapped.section, .init(wrapped.memory.bytes)), wrapped.memory)
        }
        defer { withExtendedLifetime(memory) {} }
        if queue != nil, plan.isResumable { envelopeLog.append(envelope?.section) }
        let needed = fileByteCount(with: cid, byteCount: byteCount, envelope: envelope?.section)
        count(cid, byteCount: byteCount, envelope: envelope?.section)
        try allowance.check(charge)
        let writer = driver.files.writer
        if needed > writableByteCount { try await request(.grow(fileByteCount: needed)) }
        if let envelope {
            try await writer.append(envelope.section.cid, Self.none, envelope.bytes, Self.none)
        } else {
            try await writer.append(cid, prefix, payload, suffix)
        }
        let extent = try extent(
            of: cid, byteCount: byteCount, envelope: envelope?.section, in: shard)
        if let leaf = try links.append(envelope?.section.cid ?? cid) {
            try await writer.append(listNode: leaf)
        }
        return extent
    }

    private func skip(
        _ cid: CID, byteCount: Int, envelope: EnvelopeSection?, in shard: CommitMachine.OpenShard
    ) throws -> BlockExtent {
        let writer = driver.files.writer
        count(cid, byteCount: byteCount, envelope: envelope)
        try writer.skip(envelope?.cid ?? cid, blockByteCount: envelope?.byteCount ?? byteCount)
        let extent = try extent(of: cid, byteCount: byteCount, envelope: envelope, in: shard)
        if let leaf = try links.append(envelope?.cid ?? cid) { try writer.skip(listNode: leaf) }
        return extent
    }

    /// Shards are cut by the sizes before compression, so both forms have the same boundaries.
    private func place(byteCount: Int, isReplay: Bool) async throws -> (
        shard: CommitMachine.OpenShard, isFirst: Bool
    ) {
        if let sealed = shard?.sealedBlockCount, sealed == packer.openShard?.blockCount {
            packer.endShard()
        }
        let isFirst = try packer.add(blockByteCount: byteCount)
        if isFirst {
            try await closeShard { .closeShard($0) }
            try await beginShard(blockByteCount: byteCount, isReplay: isReplay)
            overheadByteCount += Charge.itemByteCount
            sealedEnvelopes = nil
            if driver.files.isUnspooled { watchUnspooledShards() }
        }
        guard let shard else { preconditionFailure("a block was appended after `seal`") }
        return (shard, isFirst)
    }

    private func beginShard(blockByteCount: Int, isReplay: Bool) async throws {
        do {
            try await request(
                .beginShard(
                    storedByteCount: storedByteCount, isReplay: isReplay,
                    blockByteCount: blockByteCount))
        } catch let error as CommandRefused where error.refusal.isForLackOfSpace {
            try await request(.beginSmallestShard(blockByteCount: blockByteCount))
            if shard == nil { throw error }
        }
    }

    /// Ends a shard without a spool if it is slow or idle, or has lost a stream.
    private func watchUnspooledShards() {
        var last = (blockCount: blockCount, time: ContinuousClock.now)
        // An owner that has stopped writing may release this writer immediately.
        watchdog.watch { [weak self] in
            guard let self, !isComplete, driver.files.isUnspooled else { return false }
            if blockCount > last.blockCount { last = (blockCount, .now) }
            if driver.files.mustEnd(lastBlockAt: last.time) { try await endShardEarly() }
            return true
        }
    }

    /// The shard is sealed before the next one begins. That frees its spool, and records its end for
    /// a session that replays the upload.
    private func endShardEarly() async throws {
        packer.endShard()
        try await closeShard { .closeShard($0) }
        try await request(.seal)
    }

    /// Ends the open shard if its holders or the spool lack the space for another block.
    private func endShardIfScarce(before cid: CID, byteCount: Int, envelope: EnvelopeSection?)
        async throws
    {
        guard shard?.mayEndEarly == true, packer.continuesShard(withBlockByteCount: byteCount)
        else { return }
        let needed = fileByteCount(with: cid, byteCount: byteCount, envelope: envelope)
        guard needed > writableByteCount else { return }
        do {
            try await request(.growIfAmple(fileByteCount: needed))
            if needed <= writableByteCount { return }
        } catch is SpoolFull {
            // A new shard needs less.
        } catch let error as CommandRefused where error.refusal.isForLackOfSpace {
            // Another upload has taken the space meanwhile. A new shard may fit elsewhere.
        }
        try await endShardEarly()
    }

    /// The length that the open shard's file would have if it ended with this block.
    private func fileByteCount(with cid: CID, byteCount: Int, envelope: EnvelopeSection?) -> Int {
        driver.files.writer.fileByteCount + listByteCount + ShardFormat.closingByteCount
            + Self.addedByteCount(of: cid, byteCount: byteCount, envelope: envelope)
            + (envelope?.cid ?? cid).byteCount + Self.linkOverheadByteCount
    }

    /// What a block's section and index rows add to the file.
    private static func addedByteCount(of cid: CID, byteCount: Int, envelope: EnvelopeSection?)
        -> Int
    {
        ShardFormat.byteCount(
            of: envelope?.cid ?? cid, blockByteCount: envelope?.byteCount ?? byteCount)
            + (envelope == nil ? 0 : cid.digestByteCount + 8)
    }

    private func count(_ cid: CID, byteCount: Int, envelope: EnvelopeSection?) {
        let (section, length) = (envelope?.cid ?? cid, envelope?.byteCount ?? byteCount)
        let added = Self.addedByteCount(of: cid, byteCount: byteCount, envelope: envelope)
        listByteCount += section.byteCount + Self.linkOverheadByteCount
        blockCount += 1
        storedByteCount += byteCount
        savedByteCount += byteCount - length
        overheadByteCount += added - length + section.byteCount
    }

    /// Completes the newest section of the file.
    private func extent(
        of cid: CID, byteCount: Int, envelope: EnvelopeSection?, in shard: CommitMachine.OpenShard
    ) throws -> BlockExtent {
        let writer = driver.files.writer
        if envelope != nil { try writer.declareEnvelope(of: cid, blockByteCount: byteCount) }
        return BlockExtent(
            shard: shard.number, offset: writer.payloadEnd - (envelope?.byteCount ?? byteCount),
            byteCount: byteCount, envelopeByteCount: envelope?.byteCount)
    }

    /// The earlier session may have had another version of libzstd, so its file is authoritative.
    private func sealedEnvelope(of cid: CID, inShard number: Int) async throws -> EnvelopeSection? {
        guard queue != nil, let loadEnvelopes else { return nil }
        if sealedEnvelopes == nil {
            let sealed = try await environment.driver.read { [upload = plan.upload] in
                $0.sealedShard(upload, number: number)?.description.cid
            }
            guard let sealed else { throw CommitError.aborted(plan.upload) }
            sealedEnvelopes = try await loadEnvelopes(sealed)
        }
        return sealedEnvelopes?[cid]
    }

    private func closeLastShard(with event: (CID) -> CommitMachine.Event) async throws {
        try await flush()
        try await watchdog.exclusively {
            isComplete = true
            try await closeShard(with: event)
        }
    }

    private func closeShard(with event: (CID) -> CommitMachine.Event) async throws {
        guard shard != nil else { return }
        let list = links.finish()
        listByteCount = 0
        driver.files.closingNodes = list.blocks
        try await request(event(list.root))
    }

    private func request(_ event: CommitMachine.Event) async throws {
        try await driver.run(event)
        (shard, allowance) = driver.machine.read { ($0.openShard, $0.allowance) }
        guard let shard else { return }
        allocations = shard.peers
        writableByteCount = min(
            shard.writableByteCount, shard.needsSpool ? driver.files.spoolByteCount : .max)
        driver.files.writer.reservedByteCount = writableByteCount
    }
}

import DatasetIndex
import Logging
import Multiformats
import Pinset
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

    package let plan: CommitMachine.Plan
    let driver: CommitDriver
    private var packer: ShardPacker
    private let links = ListNodeBuilder()
    private var listByteCount = 0
    // Copied from the machine after each request, so that a block costs no step.
    private var shard: CommitMachine.OpenShard?
    private var allowance = QuotaAllowance.unlimited
    /// What the new shards take besides their blocks.
    private var overheadByteCount = 0
    /// The peers of the newest shard.
    package private(set) var allocations: [PeerID] = []
    package private(set) var blockCount = 0
    package private(set) var storedByteCount = 0

    package init(_ plan: CommitMachine.Plan, in environment: CommitEnvironment, log: Logger) {
        self.plan = plan
        driver = CommitDriver(plan, in: environment, log: log)
        packer = ShardPacker(limit: plan.options.shardLimitByteCount)
    }

    /// Includes the open shard and the reused ones.
    package var shardCount: Int { driver.machine.read(\.shards.count) + (shard == nil ? 0 : 1) }
    /// Whether `seal` has also completed the upload.
    package var isCompleted: Bool { driver.machine.read(\.isCompleted) }

    private var charge: Charge {
        Charge(blockByteCount: storedByteCount, overheadByteCount: overheadByteCount)
    }

    /// - Throws: `CommandRefused` if the expected bytes cannot fit.
    package func open() async throws {
        do {
            try await request(.open)
        } catch {
            await abort(reason: "\(error)")
            throw error
        }
    }

    // MARK: Blocks

    /// Appends a block that consists of three runs of bytes.
    ///
    /// - Returns: Its position, with the shard's number in this upload.
    package func append(
        _ cid: CID, _ prefix: UnsafeRawBufferPointer, _ payload: UnsafeRawBufferPointer,
        _ suffix: UnsafeRawBufferPointer
    ) async throws -> BlockExtent {
        let byteCount = prefix.count + payload.count + suffix.count
        let shard = try await place(cid, byteCount: byteCount, isReplay: false)
        if shard.isSealed { return try skip(cid, byteCount: byteCount, in: shard) }
        try allowance.check(charge)
        let writer = driver.files.writer
        let needed =
            writer.fileByteCount + listByteCount + ShardFormat.closingByteCount
            + ShardFormat.byteCount(of: cid, blockByteCount: byteCount)
        if needed > shard.writableByteCount { try await request(.grow(fileByteCount: needed)) }
        try await writer.append(cid, prefix, payload, suffix)
        let offset = writer.payloadEnd - byteCount
        if let leaf = try links.append(cid) { try await writer.append(listNode: leaf) }
        return BlockExtent(shard: shard.number, offset: offset, byteCount: byteCount)
    }

    @discardableResult
    package func append(_ cid: CID, _ bytes: some Collection<UInt8>) async throws -> BlockExtent {
        // Appending suspends, so the bytes need a stable address.
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 16)
        defer { copy.deallocate() }
        copy.copyBytes(from: bytes)
        let none = UnsafeRawBufferPointer(start: nil, count: 0)
        return try await append(cid, none, UnsafeRawBufferPointer(copy), none)
    }

    /// Accounts for a block that an earlier session wrote before its last checkpoint.
    package func replay(_ cid: CID, byteCount: Int) async throws -> BlockExtent {
        let shard = try await place(cid, byteCount: byteCount, isReplay: true)
        return try skip(cid, byteCount: byteCount, in: shard)
    }

    /// Starts making the blocks so far durable. Await the result before the next checkpoint.
    package func checkpoint() async throws -> ShardFlush { try await driver.files.checkpoint() }

    /// - Parameter rest: The `rest` of the earlier session's last `checkpoint`.
    package func resume(rest: [UInt8]) async throws {
        try await request(.resume)
        if shard?.isSealed == false { try await driver.files.resume(rest: rest) }
    }

    // MARK: Completion

    /// Starts delivering the last shard, and returns all shards by number. `seal` must follow.
    package func close() async throws -> [CID] {
        try await closeShard { .closeLastShard($0, completion: nil) }
        return driver.machine.read(\.shards)
    }

    /// Waits until all blocks are in sealed shards, and returns those by number.
    ///
    /// - Parameter completion: Saves the command of `finish`, if it succeeds with the last seal.
    package func seal(attempting completion: FinalSeal.Completion? = nil) async throws -> [CID] {
        try await closeShard { .closeLastShard($0, completion: completion) }
        try await request(.seal)
        return driver.machine.read(\.shards)
    }

    /// Lists existing shards after the sealed ones.
    package func reuse(_ shards: [CID]) async throws {
        try await request(.reuse(shards))
    }

    /// - Parameter pending: What the upload stores outside its shards.
    package func checkQuota(adding pending: Charge = Charge()) async throws {
        try await request(.checkQuota)
        try allowance.check(charge + pending)
    }

    /// Pins the root of a sealed upload.
    package func commit(_ content: CommitMachine.Content) async throws {
        try await request(.commit(content))
    }

    /// Completes a sealed upload that creates no pin.
    package func finish(with command: Command) async throws {
        try await request(.finish(command))
    }

    package func abort(reason: String) async {
        await driver.cleanUp(driver.machine.read { $0.abort(reason: reason) })
    }

    package func suspend() async {
        await driver.cleanUp(driver.machine.read { $0.suspend() })
    }

    // MARK: Packing

    private func place(
        _ cid: CID, byteCount: Int, isReplay: Bool
    ) async throws -> CommitMachine.OpenShard {
        if try packer.add(blockByteCount: byteCount) {
            try await closeShard { .closeShard($0) }
            try await request(.beginShard(storedByteCount: storedByteCount, isReplay: isReplay))
            overheadByteCount += Charge.itemByteCount
        }
        guard let shard else { preconditionFailure("a block was appended after `seal`") }
        listByteCount += cid.byteCount + Self.linkOverheadByteCount
        blockCount += 1
        storedByteCount += byteCount
        overheadByteCount +=
            ShardFormat.byteCount(of: cid, blockByteCount: byteCount) - byteCount + cid.byteCount
        return shard
    }

    private func skip(
        _ cid: CID, byteCount: Int, in shard: CommitMachine.OpenShard
    ) throws -> BlockExtent {
        let writer = driver.files.writer
        try writer.skip(cid, blockByteCount: byteCount)
        let offset = writer.payloadEnd - byteCount
        if let leaf = try links.append(cid) { try writer.skip(listNode: leaf) }
        return BlockExtent(shard: shard.number, offset: offset, byteCount: byteCount)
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
        driver.files.writer.reservedByteCount = shard.reservedByteCount
    }
}

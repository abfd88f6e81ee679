import FileImport
import Importer
import Multiformats
import PosixIO

/// Verified blocks in memory. It saves requests, but may lack any block.
typealias HeldBlocks = [CID: [UInt8]]

/// The connections, threads and memory that the tasks of one download share (RFC 0044).
///
/// A task holds a stream while it downloads, verifies and writes one unit, which bounds the memory.
/// It never waits for a second stream.
final class Streams: Sendable {
    private static let firstCount = 8
    private static let countLimit = 64
    /// A unit, and the copies that are made while it is written.
    private static let streamByteCount = 20 << 20
    private static let smallRequestByteCount = 1 << 20
    private static let fileTaskCount = 32

    let meter: ProgressMeter
    let verifier: BatchVerifier
    let sizes: UnitSizes
    let copySync = CopySync()
    let supply: any BlockSupply
    private let keepsGoing: Bool
    private let count: Int?
    private let gate: StreamGate
    /// For tasks that may wait for a stream, and for tasks that work for the holder of one.
    private let requestSlots: TaskSlots
    private let fileSlots: TaskSlots
    private let fileCalls: WorkerPool

    /// - Parameters:
    ///   - count: With `nil`, streams are added while that raises the rate.
    ///   - keepsGoing: A corrupt block in an archive fails only the entries that need it.
    init(
        _ supply: any BlockSupply, count: Int?, keepsGoing: Bool, meter: ProgressMeter,
        sizes: UnitSizes = UnitSizes()
    ) throws {
        // A task has a connection, a file and some directories open.
        let taskLimit = max(0, OpenFileLimit.current - 32) / 24
        @Sendable func requestCount(forStreams count: Int) -> Int {
            min(taskLimit, count == 1 ? 0 : StreamGate.sharesPerStream * count)
        }
        let counts = count.map { $0...$0 } ?? Self.automaticCounts
        let firstRequestCount = requestCount(forStreams: counts.lowerBound)
        let requestSlots = TaskSlots(count: firstRequestCount)
        let fileCount = min(taskLimit, Self.fileTaskCount)
        self.supply = supply
        self.count = count
        self.keepsGoing = keepsGoing
        self.meter = meter
        self.sizes = sizes
        self.requestSlots = requestSlots
        verifier = try BatchVerifier()
        gate = StreamGate(counts: counts) { requestSlots.grow(to: requestCount(forStreams: $0)) }
        fileSlots = TaskSlots(count: fileCount)
        fileCalls = try WorkerPool(name: "files", threadCount: 1 + firstRequestCount + fileCount)
    }

    /// The added streams may take up to a quarter of the memory.
    private static var automaticCounts: ClosedRange<Int> {
        let fitting = MemoryBudget.limitByteCount / 4 / streamByteCount
        return firstCount...max(firstCount, min(countLimit, fitting))
    }

    /// Streams of their own for a task that must not wait for the tasks of this download.
    func sibling() throws -> Streams {
        try Streams(supply, count: count, keepsGoing: keepsGoing, meter: ProgressMeter())
    }

    /// Runs blocking file calls on a thread of their own.
    func onDisk<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws
        -> Value
    {
        try await fileCalls.run(body)
    }

    /// - Parameter held: Set if the caller works for the holder of a stream.
    func slots(_ held: HeldBlocks?) -> TaskSlots { held == nil ? requestSlots : fileSlots }

    /// A length of ranges with which all streams complete a file at about the same time.
    func rangeByteCount(forFileOf byteCount: Int) -> Int {
        let count = gate.streamCount
        let rangeCount = (max(0, byteCount - 1) / (count * sizes.range) + 1) * count
        return min(sizes.range, max(sizes.range / 2, byteCount / rangeCount))
    }

    // MARK: Single blocks

    func block(_ cid: CID, _ held: HeldBlocks?) async throws -> [UInt8] {
        if let block = held?[cid] ?? cid.identityData { return block }
        let block = try await supply.block(cid)
        gate.noteArrival(byteCount: block.count)
        guard try await verifier.verdicts(for: [.init(cid: cid, bytes: block)]) == [true] else {
            throw VerificationError.wrongBytes(cid)
        }
        return block
    }

    /// Describes a file or symlink of one dag-pb block without downloading it. This is not verified.
    func describeLeaf(_ entry: DirectoryEntry) async -> (isSymlink: Bool, byteCount: Int)? {
        guard entry.tsize <= CARReader.maximumBlockByteCount else { return nil }
        if let block = entry.cid.identityData { return UnixFSNode.describeLeaf(prefix: block) }
        return await supply.prefix(of: entry.cid).flatMap(UnixFSNode.describeLeaf)
    }

    // MARK: Units

    /// Holds a stream, or a part of one for a small unit, while `body` runs.
    func withStream<Value>(byteCount: Int, _ body: () async throws -> Value) async throws -> Value {
        try await gate.withStream(isSmall: byteCount <= Self.smallRequestByteCount, body)
    }

    /// Runs `body` with all blocks below a link if they make one unit, and otherwise with `held`.
    func withSubtree<Value>(
        _ cid: CID, tsize: UInt64, _ held: HeldBlocks?, _ body: (HeldBlocks?) async throws -> Value
    ) async throws -> Value {
        guard held == nil, tsize <= sizes.subtree else { return try await body(held) }
        return try await withStream(byteCount: Int(tsize)) {
            guard cid.codec == .dagPB, !cid.isIdentity else {
                let block = try await block(cid, nil)
                meter.add(Int(tsize))
                return try await body([cid: block])
            }
            return try await body(load(cid, .subtree, byteCount: Int(tsize)))
        }
    }

    /// Downloads an archive, and advances the meter by `byteCount`. The caller holds a stream.
    func load(_ cid: CID, _ extent: ArchiveExtent, byteCount: Int) async throws -> HeldBlocks {
        var archive = try await open(cid, extent, byteCount: byteCount)
        return try await archive.read(byteCount: byteCount)
    }

    func open(_ cid: CID, _ extent: ArchiveExtent, byteCount: Int) async throws -> UnitReader {
        // An inlined block has no section, and the service need not know it.
        reader(
            cid.isIdentity ? nil : try await supply.openArchive(cid, extent, byteCount: byteCount))
    }

    func reader(_ sections: (any SectionStream)?) -> UnitReader {
        UnitReader(
            sections, verifier: verifier, meter: meter, gate: gate, dropsCorruptBlocks: keepsGoing)
    }
}

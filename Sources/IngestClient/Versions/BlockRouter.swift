import FileImport
import Spill

/// Stores the leaves of an upload while its source is read.
protocol LeafStreams: AnyObject {
    /// Fewer new bytes are sent without streams.
    var worthwhileByteCount: Int { get }
    /// The bytes of the sections that `send` has taken.
    var sentByteCount: UInt64 { get }

    func open() async throws

    /// - Parameter meter: Counts the leaf once it is on its way.
    func send(_ leaf: PlannedBlock, meter: ProgressMeter?) async throws

    /// Returns once all leaves are in sealed shards.
    func finish() async throws
}

/// Decides how the missing blocks reach the service.
///
/// A small change stays in memory and becomes one CAR. The leaves of a large one go to streams, and
/// the CAR has only the other blocks.
final class BlockRouter {
    /// The most bytes of that CAR that stay in memory beside the units of the streams.
    private static let spooledByteLimit = 1 << 20

    private let streams: any LeafStreams
    private let meter: ProgressMeter
    /// The blocks so far; `nil` once the streams are open.
    private var held: [PlannedBlock]? = []
    private var heldByteCount = 0
    let rest: SectionSpool

    init(streams: any LeafStreams, meter: ProgressMeter, scratch: any ScratchSpace) {
        self.streams = streams
        self.meter = meter
        rest = SectionSpool(scratch: scratch)
    }

    var streamedByteCount: UInt64 { streams.sentByteCount }

    func add(_ block: PlannedBlock) async throws {
        guard held != nil else { return try await route(block) }
        held?.append(block)
        heldByteCount += block.memoryByteCount
        guard heldByteCount >= streams.worthwhileByteCount else { return }
        try await streams.open()
        // Each block releases its memory once it is sent.
        var blocks = Array((held.take() ?? []).reversed())
        while let block = blocks.popLast() { try await route(block) }
    }

    func finish() async throws {
        for block in held.take() ?? [] { rest.append(block, meter: meter) }
        // An earlier pass over a source that then changed may have opened them, too.
        try await streams.finish()
    }

    private func route(_ block: PlannedBlock) async throws {
        guard !block.isLeaf else { return try await streams.send(block, meter: meter) }
        rest.append(block, meter: nil)
        if rest.newest.byteCount >= Self.spooledByteLimit { try rest.spill() }
    }
}

import FileImport
import Spill

/// Stores the leaves of an upload while its source is read.
protocol LeafStreams: AnyObject {
    /// Fewer new bytes are sent without streams.
    var worthwhileByteCount: Int { get }
    /// The bytes of the sections that `send` has taken.
    var sentByteCount: UInt64 { get }

    /// - Returns: `false` if the service does not support streams.
    func open() async throws -> Bool

    /// - Parameter meter: Counts the leaf once it is on its way.
    func send(_ leaf: PlannedBlock, meter: ProgressMeter?) async throws

    /// Returns once all leaves are in sealed shards.
    func finish() async throws
}

/// Decides how the new blocks of a plan reach the service.
///
/// A small change stays in memory and becomes one CAR. The leaves of a large one go to streams, and
/// the CAR has only the inner nodes. Without streams, the CAR refers to the source files, which are
/// read again when it is sent.
final class BlockRouter {
    private enum Route {
        case undecided, streams, recipe
    }

    private let streams: (any LeafStreams)?
    private var route: Route
    /// The blocks so far, while the route is undecided.
    private var held: [PlannedBlock] = []
    private var heldByteCount = 0
    private var recipe: ArchiveRecipe
    private var fileInRecipe: Int?
    /// Equal for equal sequences of blocks in the recipe.
    private(set) var fingerprint: UInt64 = 0
    /// Counts the leaves that need no further work before the CAR is sent.
    var meter: ProgressMeter?

    init(streams: (any LeafStreams)?, scratch: any ScratchSpace) throws {
        self.streams = streams
        route = streams == nil ? .recipe : .undecided
        recipe = try ArchiveRecipe(scratch: scratch)
    }

    /// Whether blocks must come with their content.
    var needsContent: Bool { route != .recipe }

    func add(_ block: PlannedBlock) async throws {
        switch route {
        case .streams where block.isLeaf: try await streams?.send(block, meter: meter)
        case .streams, .recipe: try record(block, as: block.section)
        case .undecided:
            held.append(block)
            heldByteCount += block.memoryByteCount
            guard let streams, heldByteCount >= streams.worthwhileByteCount else { return }
            route = try await streams.open() ? .streams : .recipe
            for block in exchange(&held, with: []) { try await add(block) }
        }
    }

    func finish() async throws -> ArchiveRecipe {
        switch route {
        case .recipe: break
        case .streams: try await streams?.finish()
        case .undecided:
            recipe = try ArchiveRecipe(scratch: MemoryScratch())
            for block in exchange(&held, with: []) {
                try record(block, as: block.selfContainedSection)
            }
            // An earlier pass over a source that then changed may have opened them.
            try await streams?.finish()
        }
        return recipe
    }

    private func record(_ block: PlannedBlock, as section: ArchiveRecipe.Section) throws {
        if !section.content.isEmpty, let source = block.source, source.number != fileInRecipe {
            try recipe.append(.file(source.file))
            fileInRecipe = source.number
        }
        try recipe.append(.section(section))
        fingerprint = fingerprint &* 0x100_0000_01B3 &+ block.cid.multihashKey32.word0
        if block.isLeaf { meter?.add(block.byteCount) }
    }
}

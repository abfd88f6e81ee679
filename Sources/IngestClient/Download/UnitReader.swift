import FileImport
import Multiformats

/// Reads an archive into memory, at once or in parts, and verifies its blocks.
struct UnitReader {
    /// What a block costs in memory beyond its bytes.
    private static let overheadByteCount = 128

    private var sections: (any SectionStream)?
    private var arrived: ArraySlice<CARReader.Section> = []
    private let verifier: BatchVerifier
    private let meter: ProgressMeter
    private let gate: StreamGate
    private let dropsCorruptBlocks: Bool

    init(
        _ sections: (any SectionStream)?, verifier: BatchVerifier, meter: ProgressMeter,
        gate: StreamGate, dropsCorruptBlocks: Bool
    ) {
        self.sections = sections
        self.verifier = verifier
        self.meter = meter
        self.gate = gate
        self.dropsCorruptBlocks = dropsCorruptBlocks
    }

    var isEnded: Bool { sections == nil }

    /// Reads the rest of the archive, or the next subtrees of one that lists duplicates.
    ///
    /// - Parameters:
    ///   - byteCount: The expected length, by which the meter advances. Links can state wrong sizes,
    ///     so an archive that is much longer is given up.
    ///   - skippedByteCount: The part of it that is not selected, and so not metered.
    mutating func read(subtrees roots: [CID]? = nil, byteCount: Int, skippedByteCount: Int = 0)
        async throws -> HeldBlocks
    {
        var blocks: [BatchVerifier.Block] = []
        var dueCount = roots.map(Self.sectionCount) ?? .max
        var spareByteCount = 4 * byteCount + 2 * CARReader.maximumBlockByteCount
        var unmeteredByteCount = byteCount - skippedByteCount
        while dueCount > 0, let section = try await next() {
            blocks.append(.init(cid: section.cid, bytes: section.block))
            if roots != nil {
                dueCount += Self.sectionCount(Self.links(section.cid, section.block)) - 1
            }
            meter.add(min(unmeteredByteCount, section.block.count))
            unmeteredByteCount -= min(unmeteredByteCount, section.block.count)
            spareByteCount -= section.block.count + Self.overheadByteCount
            if spareByteCount < 0 { sections = nil }
        }
        meter.skip(unmeteredByteCount)
        var held = HeldBlocks(minimumCapacity: blocks.count)
        for (block, isIntact) in zip(blocks, try await verifier.verdicts(for: blocks)) {
            guard isIntact || dropsCorruptBlocks else {
                throw VerificationError.wrongBytes(block.cid)
            }
            if isIntact { held[block.cid] = block.bytes }
        }
        return held
    }

    /// Passes over one section. At the end of an archive, that keeps its connection for reuse.
    mutating func skipSection() async throws { _ = try await next() }

    private mutating func next() async throws -> CARReader.Section? {
        while arrived.isEmpty {
            try Task.checkCancellation()
            guard let more = try await sections?.next() else {
                sections = nil
                return nil
            }
            if !more.isEmpty { gate.noteArrival(byteCount: more.reduce(0) { $0 + $1.block.count }) }
            arrived = more[...]
        }
        return sections == nil ? nil : arrived.removeFirst()
    }

    /// The sections that these links lead to directly. An inlined block has none of its own.
    private static func sectionCount(_ cids: [CID]) -> Int {
        cids.reduce(0) { sum, cid in
            sum + (cid.identityData.map { sectionCount(links(cid, $0)) } ?? 1)
        }
    }

    private static func links(_ cid: CID, _ block: [UInt8]) -> [CID] {
        // The walk reports a malformed block.
        guard cid.codec == .dagPB, let node = try? DagPBNode(decoding: block) else { return [] }
        return node.links.map(\.cid)
    }
}

import Multiformats
import Spill
import Testing

@testable import FileImport
@testable import IngestClient

/// Streams that keep their leaves in memory.
final class MemoryStreams: LeafStreams {
    let worthwhileByteCount: Int
    private(set) var sentByteCount: UInt64 = 0
    private(set) var leaves: [CID: [UInt8]] = [:]

    init(worthwhileByteCount: Int) { self.worthwhileByteCount = worthwhileByteCount }

    func open() {}

    func send(_ leaf: PlannedBlock, meter: ProgressMeter?) {
        #expect(leaves.updateValue(leaf.bytes, forKey: leaf.cid) == nil, "a leaf was sent again")
        sentByteCount += UInt64(leaf.sectionByteCount)
    }

    func finish() {}

    func makeFilter(_ base: BaseBlocks = .none(scratch: MemoryScratch())) -> BlockFilter {
        BlockFilter(base: base, streams: self, meter: ProgressMeter(), scratch: MemoryScratch())
    }

    /// All blocks that the service has after the commit.
    func blocks(with plan: VersionPlan) throws -> [CID: [UInt8]] {
        try plan.committedBlocks().reduce(into: leaves) { blocks, section in
            #expect(blocks.updateValue(section.block, forKey: section.cid) == nil)
        }
    }
}

extension PlannedBlock {
    var bytes: [UInt8] { Array((head + payload.withBytes { Array($0) } + tail).suffix(byteCount)) }
}

extension VersionPlan {
    /// The sections of the CAR that commits the plan.
    func committedBlocks() throws -> [CARReader.Section] {
        var archive = CARHeader(roots: content.roots).encoded
        for number in 0..<rest.unitCount {
            for piece in try rest.unit(number).pieces { archive += piece.withBytes { Array($0) } }
        }
        #expect(archive.count == carByteCount)
        var reader = CARReader()
        return try archive.withUnsafeBytes { try reader.feed($0) }.compactMap {
            if case .section(let section) = $0 { section } else { nil }
        }
    }
}

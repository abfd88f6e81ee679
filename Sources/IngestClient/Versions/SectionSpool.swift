import FileImport
import Spill

/// The sections that are sent with the commit. The newest are in memory, and the others in a scratch file.
final class SectionSpool {
    private let scratch: any ScratchSpace
    private var file: (any ScratchFile)?
    /// All sections, unless `spill` has been called.
    private(set) var newest = StreamUnit()

    init(scratch: any ScratchSpace) { self.scratch = scratch }

    var byteCount: Int { spilledByteCount + newest.byteCount }

    /// At least one, which may be empty.
    var unitCount: Int {
        (spilledByteCount + StreamUnit.fullByteCount - 1) / StreamUnit.fullByteCount + 1
    }

    func append(_ block: PlannedBlock, meter: ProgressMeter?) { newest.append(block, meter: meter) }

    /// Moves the sections in memory to the file.
    func spill() throws {
        let file = try self.file ?? scratch.makeFile()
        self.file = file
        for piece in exchange(&newest, with: StreamUnit()).pieces {
            _ = try piece.withBytes(file.append)
        }
    }

    /// A unit from the file may begin and end within a section.
    func unit(_ number: Int) throws -> StreamUnit {
        let start = number * StreamUnit.fullByteCount
        guard let file, start < spilledByteCount else { return newest }
        let count = min(StreamUnit.fullByteCount, spilledByteCount - start)
        var bytes = TransferBuffer(capacity: count)
        _ = try bytes.append(atMost: count) {
            try file.read(at: UInt64(start), into: $0)
            return count
        }
        return StreamUnit(bytes)
    }

    private var spilledByteCount: Int { Int(file?.byteCount ?? 0) }
}

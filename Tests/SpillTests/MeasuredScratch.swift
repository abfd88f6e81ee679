import Synchronization

@testable import Spill

/// Counts the open files, and the bytes that have not been discarded.
final class MeasuredScratch: ScratchSpace {
    struct Usage {
        var madeFileCount = 0
        var openFileCount = 0
        var mostOpenFiles = 0
        var byteCount = 0
        var mostBytes = 0
    }

    let usage = Mutex(Usage())

    func makeFile() -> any ScratchFile {
        add(files: 1, bytes: 0)
        return MeasuredFile(in: self)
    }

    fileprivate func add(files: Int, bytes: Int) {
        usage.withLock {
            $0.madeFileCount += max(0, files)
            $0.openFileCount += files
            $0.byteCount += bytes
            $0.mostOpenFiles = max($0.mostOpenFiles, $0.openFileCount)
            $0.mostBytes = max($0.mostBytes, $0.byteCount)
        }
    }
}

private final class MeasuredFile: ScratchFile {
    private struct ReadOfDiscardedBytes: Error {}

    private let file = MemoryScratchFile()
    private let scratch: MeasuredScratch
    private var start: UInt64 = 0

    init(in scratch: MeasuredScratch) { self.scratch = scratch }

    deinit { scratch.add(files: -1, bytes: -Int(byteCount - start)) }

    var byteCount: UInt64 { file.byteCount }

    func append(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        scratch.add(files: 0, bytes: bytes.count)
        return file.append(bytes)
    }

    func discard(before offset: UInt64) {
        scratch.add(files: 0, bytes: -Int(offset - start))
        start = offset
    }

    func read(at offset: UInt64, into bytes: UnsafeMutableRawBufferPointer) throws {
        guard offset >= start else { throw ReadOfDiscardedBytes() }
        try file.read(at: offset, into: bytes)
    }
}

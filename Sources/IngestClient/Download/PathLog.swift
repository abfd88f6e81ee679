import FileImport
import Multiformats
import Spill
import Synchronization

/// Collects records about paths from concurrent tasks, and returns them sorted by path. A long log
/// spills to scratch space.
final class PathLog: Sendable {
    /// Unchecked, because the sorter never leaves the lock.
    private struct State: @unchecked Sendable {
        let sorter = ExternalSorter(scratch: ImportWorkshop.makeScratch())
    }

    private let state = Mutex(State())

    var isEmpty: Bool { state.withLock { $0.sorter.count == 0 } }

    /// A directory sorts before its entries. The records of one path sort by their bytes.
    func add(_ path: [[UInt8]], _ payload: [UInt8]) throws {
        var record: [UInt8] = []
        for name in path {
            // A name in a malformed directory may contain the separator.
            record += name.contains(0) ? name.flatMap { $0 == 0 ? [0, 2] : [$0] } : name
            record += [0, 1]
        }
        record += [0, 0] + payload
        try state.withLock { state in try record.withUnsafeBytes { try state.sorter.add($0) } }
    }

    /// Call it once.
    func replay(_ body: ([[UInt8]], inout ByteCursor) throws -> Void) throws {
        try state.withLock { state in
            try state.sorter.forEachSorted { record in
                var cursor = ByteCursor(record)
                try body(Self.path(&cursor), &cursor)
            }
        }
    }

    private static func path(_ cursor: inout ByteCursor) throws -> [[UInt8]] {
        var path: [[UInt8]] = []
        var name: [UInt8] = []
        while true {
            let byte = try cursor.byte()
            switch byte == 0 ? try cursor.byte() : nil {
            case 0: return path
            case 1: path.append(exchange(&name, with: []))
            default: name.append(byte)
            }
        }
    }
}

import FileImport
import Multiformats
import Spill

/// Records that are read back in order. All but the latest are in a scratch file, which a short
/// log never creates.
package struct RecordLog {
    private let bufferByteCount: Int
    private var file: (any ScratchFile)?
    /// The length of each buffer that was written to `file`.
    private var spilledByteCounts: [Int] = []
    private var buffer: [UInt8] = []

    package init(bufferByteCount: Int = 4 << 20) { self.bufferByteCount = bufferByteCount }

    package mutating func append(_ record: [UInt8]) throws {
        if buffer.count >= bufferByteCount {
            let file = try self.file ?? ImportWorkshop.makeScratch().makeFile()
            self.file = file
            _ = try buffer.withUnsafeBytes { try file.append($0) }
            spilledByteCounts.append(buffer.count)
            buffer.removeAll(keepingCapacity: true)
        }
        buffer.appendRun(record)
    }

    package func replay(_ body: ([UInt8]) throws -> Void) throws {
        for index in 0..<batchCount { try batch(index).forEach(body) }
    }

    var batchCount: Int { spilledByteCounts.count + 1 }

    /// The records of one buffer.
    func batch(_ index: Int) throws -> [[UInt8]] {
        var bytes = buffer
        if index < spilledByteCounts.count {
            let offset = UInt64(spilledByteCounts[..<index].reduce(0, +))
            bytes = [UInt8](repeating: 0, count: spilledByteCounts[index])
            try bytes.withUnsafeMutableBytes { try file?.read(at: offset, into: $0) }
        }
        return try bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            var records: [[UInt8]] = []
            while !cursor.isAtEnd { records.append(try cursor.run()) }
            return records
        }
    }
}

extension [UInt8] {
    mutating func appendPath(_ names: [[UInt8]]) {
        appendNumber(UInt64(names.count))
        for name in names { appendRun(name) }
    }
}

extension ByteCursor {
    mutating func path() throws -> [[UInt8]] { try (0..<count()).map { _ in try run() } }
}

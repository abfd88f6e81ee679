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
        var offset: UInt64 = 0
        for byteCount in spilledByteCounts {
            var bytes = [UInt8](repeating: 0, count: byteCount)
            try bytes.withUnsafeMutableBytes { try file?.read(at: offset, into: $0) }
            offset += UInt64(byteCount)
            try Self.replay(in: bytes, body)
        }
        try Self.replay(in: buffer, body)
    }

    private static func replay(in bytes: [UInt8], _ body: ([UInt8]) throws -> Void) throws {
        try bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            while !cursor.isAtEnd { try body(cursor.run()) }
        }
    }
}

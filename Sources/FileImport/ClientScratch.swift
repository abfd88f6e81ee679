import PosixIO
import Spill

/// Scratch files that stay in memory while they are small, so that a small job needs no directory.
package struct ClientScratch: ScratchSpace {
    package let directory: String

    package func makeFile() throws -> any ScratchFile { ClientScratchFile(directory: directory) }
}

private final class ClientScratchFile: ScratchFile {
    private static let memoryByteLimit: UInt64 = 256 << 10

    private let directory: String
    private var storage = MemoryScratch().makeFile()
    private var isOnDisk = false

    init(directory: String) { self.directory = directory }

    var byteCount: UInt64 { storage.byteCount }

    func append(_ bytes: UnsafeRawBufferPointer) throws -> UInt64 {
        try namingDirectory {
            if !isOnDisk, byteCount + UInt64(bytes.count) > Self.memoryByteLimit {
                try moveToDisk()
            }
            return try storage.append(bytes)
        }
    }

    func endAppending() throws { try namingDirectory(storage.endAppending) }

    func discard(before offset: UInt64) { storage.discard(before: offset) }

    func read(at offset: UInt64, into bytes: UnsafeMutableRawBufferPointer) throws {
        try namingDirectory { try storage.read(at: offset, into: bytes) }
    }

    private func moveToDisk() throws {
        let file = try DiskScratch(directory: directory).makeFile()
        var bytes = [UInt8](repeating: 0, count: Int(byteCount))
        try bytes.withUnsafeMutableBytes { try storage.read(at: 0, into: $0) }
        _ = try bytes.withUnsafeBytes(file.append)
        storage = file
        isOnDisk = true
    }

    private func namingDirectory<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch let error as IOError {
            let file = "a temporary file in \(directory) (TMPDIR selects another directory)"
            throw IOError(error.operation, file, error.cause)
        }
    }
}

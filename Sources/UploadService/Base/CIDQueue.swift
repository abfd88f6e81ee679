import Multiformats
import Spill

/// A first-in, first-out queue in a scratch file. Each CID follows its length in two bytes.
///
/// Copies share the file, and each has its own front.
package struct CIDQueue {
    private let file: any ScratchFile
    private var front: UInt64 = 0

    package init(scratch: any ScratchSpace) throws { file = try scratch.makeFile() }

    package func append(_ cid: CID) throws {
        _ = try withUnsafeBytes(of: UInt16(cid.byteCount)) { try file.append($0) }
        _ = try cid.bytes.withUnsafeBytes { try file.append($0) }
    }

    package mutating func pop() throws -> CID? {
        guard front < file.byteCount else { return nil }
        var count: UInt16 = 0
        try withUnsafeMutableBytes(of: &count) { try file.read(at: front, into: $0) }
        var bytes = [UInt8](repeating: 0, count: Int(count))
        try bytes.withUnsafeMutableBytes { try file.read(at: front + 2, into: $0) }
        front += 2 + UInt64(count)
        return try CID(bytes: bytes)
    }
}

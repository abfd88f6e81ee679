import Multiformats
import PosixIO

/// The lengths of the leaf blocks in a mirrored CAR, by section number.
///
/// With it a later process finds its offset in the CAR without downloading those blocks again. Each
/// 8-byte slot holds a length and a check against the CID, so nothing needs an fsync.
struct SectionLog {
    private let file: FileDescriptor

    init(path: String) throws {
        file = try FileDescriptor(path, for: .createOrUpdate, permissions: 0o600)
    }

    func recordLeaf(_ cid: CID, byteCount: Int, at number: Int) throws {
        let slot = Self.slot(cid, UInt32(byteCount)).bigEndian
        try withUnsafeBytes(of: slot) { try file.writeAll($0, at: number * 8) }
    }

    /// `nil` for a block with links, or if the slot is lost or corrupt.
    func leafByteCount(_ cid: CID, at number: Int) throws -> Int? {
        var stored: UInt64 = 0
        _ = try withUnsafeMutableBytes(of: &stored) { try file.fill($0, at: number * 8) }
        let slot = UInt64(bigEndian: stored)
        let byteCount = UInt32(truncatingIfNeeded: slot)
        return slot == Self.slot(cid, byteCount) ? Int(byteCount) : nil
    }

    /// The top bit is set, so that a hole in the file never matches.
    private static func slot(_ cid: CID, _ byteCount: UInt32) -> UInt64 {
        let check: UInt64 = cid.multihashKey32.word0 ^ UInt64(byteCount) | 0x8000_0000
        return check << 32 | UInt64(byteCount)
    }
}

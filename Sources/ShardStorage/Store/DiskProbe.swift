import PosixIO

/// Tests a disk by writing, syncing and reading one small file. It blocks, so it belongs on the
/// disk's pool.
package enum DiskProbe {
    package enum Outcome: Equatable, Sendable {
        case healthy
        /// The disk works, but has no free space.
        case full
        /// The label or a required directory does not exist. Nothing was written.
        case missing(path: String)
        case readOnly(IOError)
        case failed(IOError)
    }

    package static let fileName = "probe"
    private static let labelName = "disk.id"
    private static let byteCount = SegmentWriter.alignment

    /// - Parameter isOpen: Whether a store uses the disk, so that its directories must exist.
    package static func run(on disk: String, isOpen: Bool = false) -> Outcome {
        do throws(IOError) {
            for name in [labelName] + (isOpen ? ["shards", "staging", "received"] : []) {
                let path = disk + "/" + name
                if try FileSystem.loadStatus(path) == nil { return .missing(path: path) }
            }
            try writeAndRead(disk + "/" + fileName)
            return .healthy
        } catch {
            if error.isNotFound { return .missing(path: error.path) }
            if error.isNoSpace { return .full }
            return error.isReadOnly ? .readOnly(error) : .failed(error)
        }
    }

    /// Bypasses the page cache, which would hide a dead device.
    fileprivate static func readLabel(on disk: String) throws(IOError) {
        let label = try FileDescriptor(disk + "/" + labelName, for: .read, isDirect: true)
        let buffer = AlignedBuffer(byteCount: byteCount)
        defer { withExtendedLifetime(buffer) {} }
        _ = try label.readSome(into: buffer.bytes, at: 0)
    }

    /// Overwrites the file in place, which allocates nothing, and bypasses the page cache.
    private static func writeAndRead(_ path: String) throws(IOError) {
        let exists = try FileSystem.loadStatus(path) != nil
        let file = try FileDescriptor(path, for: exists ? .update : .createOrUpdate, isDirect: true)
        let buffer = AlignedBuffer(byteCount: 2 * byteCount)
        defer { withExtendedLifetime(buffer) {} }
        let written = UnsafeMutableRawBufferPointer(rebasing: buffer.bytes[..<byteCount])
        let read = UnsafeMutableRawBufferPointer(rebasing: buffer.bytes[byteCount...])
        let token = UInt64.random(in: 1...UInt64.max)
        written.storeBytes(of: token, as: UInt64.self)
        try file.writeAll(UnsafeRawBufferPointer(written), at: 0)
        try file.synchronizeData()
        try file.readAll(into: read, at: 0)
        guard read.load(as: UInt64.self) == token else { throw .mismatch(path) }
    }
}

extension ShardStore {
    /// Throws if the store's disk is unmounted or returns errors. Call it on a worker before reporting
    /// a missing or unreadable file as lost: the files of such a disk may all come back.
    package func requireReadableDisk() throws(IOError) {
        guard isDisk else { return }
        try DiskProbe.readLabel(on: dataDirectory)
    }
}

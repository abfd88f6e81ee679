import FileImport
import Importer
import Multiformats
import PosixIO

/// Verifies a file on disk against a DAG. Only the DAG's inner nodes are downloaded.
struct LocalCopy {
    /// Deeper parts count as absent; `FileWalk` then rejects them.
    private static let depthLimit = 64

    private let file: FileDescriptor
    private let status: FileStatus
    private let source: any BlockSupply
    private let meter: ProgressMeter
    private let verifier = BlockVerifier()

    init(
        _ file: FileDescriptor, _ status: FileStatus, source: any BlockSupply, meter: ProgressMeter
    ) {
        self.file = file
        self.status = status
        self.source = source
        self.meter = meter
    }

    /// The block of `cid`, if it is a single-block file that equals this one.
    func soleBlock(_ cid: CID) throws -> [UInt8]? {
        let time = UnixFSTime(
            seconds: status.modifiedSeconds, nanoseconds: status.modifiedNanoseconds)
        return try leaf(
            cid, 0..<status.byteCount, EntryMetadata(mode: status.permissions, mtime: time))
    }

    /// The length of the leading leaves of `node` that the file contains from `start` on.
    func intactByteCount(
        _ node: UnixFSNode, _ block: [UInt8], from start: Int = 0, depth: Int = 0
    ) async throws -> Int {
        var done = node.payload.count
        guard depth <= Self.depthLimit, start + done <= status.byteCount,
            try file.readAll(count: done, at: start) == Array(block[node.payload])
        else { return 0 }
        for (link, byteCount) in zip(node.links, node.blockByteCounts) where byteCount > 0 {
            try Task.checkCancellation()
            let range = start + done..<start + done + byteCount
            let intact = try await intactByteCount(link.cid, range, depth: depth + 1)
            done += intact
            if intact < byteCount { break }
        }
        return done
    }

    private func intactByteCount(_ cid: CID, _ range: Range<Int>, depth: Int) async throws -> Int {
        if try leaf(cid, range, .none) != nil {
            meter.skip(range.count)
            return range.count
        }
        guard cid.codec == .dagPB, range.lowerBound < status.byteCount else { return 0 }
        let block = try await source.probe(cid)
        let node = try UnixFSItem(cid, block).node
        guard node.isFile, node.fileByteCount == range.count else { return 0 }
        return try await intactByteCount(node, block, from: range.lowerBound, depth: depth)
    }

    private func leaf(_ cid: CID, _ range: Range<Int>, _ metadata: EntryMetadata) throws -> [UInt8]?
    {
        guard range.count <= CARReader.maximumBlockByteCount, range.upperBound <= status.byteCount
        else { return nil }
        return try LeafReconstruction.block(
            cid, content: file.readAll(count: range.count, at: range.lowerBound),
            metadata: metadata, verifier: verifier)
    }
}

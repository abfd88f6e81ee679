import FileImport
import Importer
import IngestAPI
import Multiformats
import PosixIO

/// Reads the files of one version back, and compares them with the files of a source.
struct StoredCopies: Sendable {
    enum Verdict: Sendable {
        /// Every block has arrived intact, and the source has the same bytes.
        case equal
        case different
        /// A block is corrupt or unavailable, or the token may not read.
        case unreadable
    }

    private struct Difference: Error {}

    private let streams: Streams

    init(in root: CID, _ context: UploadContext) throws {
        let blocks = ServiceBlocks(
            context.client, in: root, waitsForService: context.isResumable, notify: context.notify)
        streams = try Streams(blocks, count: nil, keepsGoing: false, meter: ProgressMeter())
    }

    func compare(_ cid: CID, with location: RawPath, _ status: FileStatus) async throws -> Verdict {
        do {
            let item = try UnixFSItem(cid, await streams.block(cid, nil))
            if item.node.type == .symlink, status.kind == .symbolicLink {
                let target = try Directory.current.loadLinkTarget(location.bytes)
                return try target == item.symlinkTarget() ? .equal : .different
            }
            guard item.node.isFile, status.kind == .file,
                item.node.fileByteCount == status.byteCount
            else { return .different }
            try await compareContent(of: item, with: Directory.current.openFile(location.bytes))
            return .equal
        } catch  where error is Difference || error is UnsupportedContent {
            return .different
        } catch  where BlockFault(error) != nil || Self.isRefusal(error) {
            return .unreadable
        } catch is IOError {
            // The upload reports a source that cannot be read, and omits one that has changed.
            return .unreadable
        }
    }

    static func isRefusal(_ error: any Error) -> Bool {
        guard let error = error as? ClientError, case .refused = error else { return false }
        return !error.isOfService
    }

    private func compareContent(of item: UnixFSItem, with file: FileDescriptor) async throws {
        try await streams.forEachRange(of: FileRange(item), nil) { [streams] range in
            try await range.read(range.bytes) {
                try await streams.block($0, nil)
            } _: { piece in
                let local = try await streams.onDisk {
                    try file.readAll(count: piece.bytes.count, at: piece.offset)
                }
                guard local == Array(piece.bytes) else { throw Difference() }
            }
        }
    }
}

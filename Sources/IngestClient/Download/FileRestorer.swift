import FileImport
import Importer
import Multiformats
import PosixIO

/// Downloads the content of one file. It takes what it can from a copy on disk.
struct FileRestorer: Sendable {
    /// Pieces are collected up to this length, because each hand-off to a thread has its cost.
    private static let writeByteCount = 2 << 20

    let streams: Streams
    let item: UnixFSItem
    let held: HeldBlocks?
    /// Whether the output has content from an earlier run.
    let isContinued: Bool
    /// Another local file that may have some of the blocks.
    let base: LocalCopy?

    /// Advances the meter by the file's length, unless its blocks are held.
    ///
    /// - Parameters:
    ///   - open: Returns the output. Like `finish`, it runs on a thread for file calls.
    ///   - finish: Runs once the output has all its content.
    func write(
        open: @escaping @Sendable () throws -> FileDescriptor,
        finish: @escaping @Sendable (FileDescriptor) throws -> Void
    ) async throws {
        let whole = FileRange(item)
        let isInMemory =
            whole.links.isEmpty || held != nil && whole.bytes.count <= Self.writeByteCount
        guard isInMemory, !isContinued, base == nil else {
            let file = try await streams.onDisk(open)
            try await fill(file, with: whole)
            return try await streams.onDisk { try finish(file) }
        }
        var pieces: [FilePiece] = []
        try await whole.read(
            whole.bytes, load: { try await streams.block($0, held) }, { pieces.append($0) })
        if held == nil { streams.meter.add(whole.bytes.count) }
        try await streams.onDisk { [pieces] in
            let file = try open()
            var writer = try SparseWriter(file, byteCount: whole.bytes.count)
            try writer.write(pieces)
            try finish(file)
        }
    }

    private func fill(_ file: FileDescriptor, with whole: FileRange) async throws {
        let (earlier, writer, isExtended) = try await streams.onDisk {
            let earlier = try isContinued ? LocalCopy(file, streams) : nil
            var writer = try SparseWriter(
                file, byteCount: whole.bytes.count, isContinued: isContinued)
            let isExtended = writer.extend()
            return (earlier, writer, isExtended)
        }
        try await streams.forEachRange(of: whole, held, width: isExtended ? .max : 1) { range in
            var known: [FilePiece] = []
            if let earlier, !earlier.isHole(range.bytes) {
                known = try await earlier.pieces(of: range, held)
            }
            if let base {
                let offsets = Set(known.map(\.offset))
                for piece in try await base.pieces(of: range, held)
                where !offsets.contains(piece.offset) {
                    known.append(FilePiece(offset: piece.offset, bytes: piece.bytes))
                }
                known.sort { $0.offset < $1.offset }
            }
            try await write(range, known: known, to: writer)
        }
    }

    /// Writes the known pieces that the output lacks, and downloads the gaps between them.
    private func write(_ range: FileRange, known: [FilePiece], to writer: SparseWriter) async throws
    {
        var pending: [FilePiece] = []
        var pendingByteCount = 0
        func flush() async throws {
            try Task.checkCancellation()
            try await streams.onDisk { [pending] in
                var writer = writer
                try writer.write(pending)
            }
            pending = []
            pendingByteCount = 0
        }
        func add(_ piece: FilePiece) async throws {
            pending.append(piece)
            pendingByteCount += piece.bytes.count
            if pendingByteCount >= Self.writeByteCount { try await flush() }
        }
        var offset = range.bytes.lowerBound
        do {
            for piece in known {
                try await download(offset..<piece.offset, of: range, add)
                if !piece.isLocal { try await add(piece) }
                if held == nil { streams.meter.skip(piece.bytes.count) }
                offset = piece.end
            }
            try await download(offset..<range.bytes.upperBound, of: range, add)
        } catch  where BlockFault(error) != nil {
            // A resumed run need not download these pieces again.
            try await flush()
            throw error
        }
        try await flush()
    }

    private func download(
        _ gap: Range<Int>, of range: FileRange, _ emit: (FilePiece) async throws -> Void
    ) async throws {
        if gap.isEmpty { return }
        var blocks = held
        if held == nil {
            let isOneBlock = range.links.contains {
                $0.bytes == gap
                    && UnixFSNode.isPlainLeaf($0.cid, tsize: $0.tsize, byteCount: gap.count)
            }
            if isOneBlock || range.links.isEmpty {
                streams.meter.add(gap.count)
            } else {
                let inNode = gap.lowerBound - range.origin..<gap.upperBound - range.origin
                blocks = try await streams.load(
                    range.item.cid, .range(inNode), byteCount: min(gap.count, streams.sizes.range))
            }
        }
        try await range.read(gap, load: { try await streams.block($0, blocks) }, emit)
    }
}

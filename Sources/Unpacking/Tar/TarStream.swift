import SystemCodecs
import Zstandard

/// Reads a tar that arrives in pieces, decompresses it, and limits the expansion.
///
/// After an error it must be discarded.
package final class TarStream {
    private enum Coding {
        case plain
        case gzip(GzipInflater)
        case zstd(ZstdDecompressor)
        case other(StreamDecoder)
    }

    /// Bounds the work between two pauses, also where the tar has no events.
    private static let stepsPerPause = 16

    /// The last call of `next` has returned `nil` although it needs no input. Call it again.
    package private(set) var isPaused = false
    private var stepCount = 0

    /// For a plain tar, a copy between two pieces is a point to resume from.
    package internal(set) var reader: TarReader
    private let limit: ExpansionLimit
    private let archiveByteCount: UInt64?
    /// `nil` until the first bytes have arrived.
    private var coding: Coding?
    private let start = OwnedBuffer()
    private var startByteCount = 0
    /// The bytes of `start` that were not consumed yet.
    private var unreadStart = UnsafeRawBufferPointer.empty
    private lazy var output = OwnedBuffer()
    private var decompressed = UnsafeRawBufferPointer.empty
    private var compressedByteCount: UInt64 = 0

    /// - Parameter archiveByteCount: If it is unknown, `limit` applies to the bytes so far.
    package init(limit: ExpansionLimit, archiveByteCount: UInt64? = nil) {
        self.limit = limit
        self.archiveByteCount = archiveByteCount
        reader = TarReader()
    }

    /// Reads only a plain tar, because the state of a decompressor cannot be saved.
    package convenience init(
        resuming reader: TarReader, limit: ExpansionLimit, archiveByteCount: UInt64? = nil
    ) {
        self.init(limit: limit, archiveByteCount: archiveByteCount)
        self.reader = reader
        coding = .plain
    }

    var isPlain: Bool { if case .plain? = coding { true } else { false } }

    /// The next event; `nil` once `input` is consumed and more is needed, or at a pause.
    package func next(_ input: inout UnsafeRawBufferPointer) throws -> ArchiveEvent? {
        isPaused = false
        guard let coding = try coding ?? detect(&input) else { return nil }
        if !unreadStart.isEmpty {
            var rest = unreadStart
            defer { unreadStart = rest }
            if let event = try next(&rest, coding) { return event }
            if isPaused { return nil }
        }
        return try next(&input, coding)
    }

    /// Passes over the rest of the open file, including its `endFile`.
    package func skipFile() { reader.skipFile() }

    /// Call it at the end of the input, after `next` has returned `nil`.
    package func finish() throws(UnpackError) {
        switch coding {
        case nil: throw .notTar(nil)
        case .plain: break
        case .gzip(let inflater):
            // Other errors were reported by `next`.
            guard (try? inflater.finish()) != nil else {
                throw .truncated(offset: compressedByteCount)
            }
        case .zstd(let decompressor):
            guard decompressor.isAtFrameEnd else { throw .truncated(offset: compressedByteCount) }
        case .other(let decoder):
            guard decoder.isAtStreamEnd else { throw .truncated(offset: compressedByteCount) }
        }
        try reader.finish()
    }

    private func detect(_ input: inout UnsafeRawBufferPointer) throws -> Coding? {
        for byte in input.take(ForeignFormat.magicByteCount - startByteCount) {
            start.bytes[startByteCount] = byte
            startByteCount += 1
        }
        guard startByteCount == ForeignFormat.magicByteCount else { return nil }
        unreadStart = start.prefix(startByteCount)
        do {
            coding =
                switch ForeignFormat(start: unreadStart) {
                case .gzip: .gzip(GzipInflater(.paddedGzip))
                case .zstd: .zstd(try ZstdDecompressor())
                case .xz: .other(try StreamDecoder(.xz))
                case .bzip2: .other(try StreamDecoder(.bzip2))
                case .zip, nil: .plain
                }
        } catch {
            throw UnpackError.decompression("\(error)")
        }
        return coding
    }

    private func next(_ input: inout UnsafeRawBufferPointer, _ coding: Coding) throws(UnpackError)
        -> ArchiveEvent?
    {
        if case .plain = coding {
            let event = try reader.next(&input)
            try checkExpansion(of: reader.offset)
            return event
        }
        while true {
            let event = try reader.next(&decompressed)
            try checkExpansion(of: compressedByteCount)
            if let event { return event }
            stepCount += 1
            isPaused = stepCount.isMultiple(of: Self.stepsPerPause)
            if isPaused { return nil }
            let available = input.count
            decompressed = output.prefix(try decompress(&input, coding))
            compressedByteCount += UInt64(available - input.count)
            if decompressed.isEmpty, input.isEmpty { return nil }
        }
    }

    private func checkExpansion(of byteCount: UInt64) throws(UnpackError) {
        try limit.check(reader.unpackedByteCount, archiveByteCount: archiveByteCount ?? byteCount)
        try limit.check(reader.tree, archiveByteCount: archiveByteCount ?? byteCount)
    }

    private func decompress(_ input: inout UnsafeRawBufferPointer, _ coding: Coding)
        throws(UnpackError) -> Int
    {
        do {
            switch coding {
            case .plain: preconditionFailure("a plain tar is not decompressed")
            case .gzip(let inflater): return try inflater.inflate(&input, into: output.bytes)
            case .zstd(let decompressor):
                // tar may fill its last record with zeros.
                if decompressor.isAtFrameEnd { _ = input.dropZeros() }
                return try decompressor.stream(from: &input, into: output.bytes)
            case .other(let decoder):
                if decoder.isAtStreamEnd { _ = input.dropZeros() }
                return try decoder.decode(&input, into: output.bytes)
            }
        } catch {
            throw .decompression("\(error)")
        }
    }
}

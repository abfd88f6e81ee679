import ImportPipeline
import Importer
import IngestAPI
import NIOCore
import Unpacking

/// A tar archive that is unpacked while it arrives: the whole body, or the only file of a form.
final class TarContent: ResumableContent {
    private let pipeline: ImportPipeline
    private let makeStream: (TarReader?) -> TarStream
    private var tar: TarStream
    private var form: UploadReader?
    private var hasFile = false

    /// - Parameter isResumable: Only a plain tar without a form can be resumed.
    init(
        _ parameters: AddParameters, form: UploadReader? = nil, byteCount: Int?, isResumable: Bool,
        pipeline: ImportPipeline
    ) {
        let limit = ExpansionLimit(ratio: parameters.maxExpansion)
        let byteCount = byteCount.map { UInt64(clamping: $0) }
        makeStream = { reader in
            guard let reader else { return TarStream(limit: limit, archiveByteCount: byteCount) }
            return TarStream(resuming: reader, limit: limit, archiveByteCount: byteCount)
        }
        tar = makeStream(isResumable ? TarReader() : nil)
        self.form = form
        self.pipeline = pipeline
    }

    var contentByteCount: UInt64 { pipeline.contentByteCount }
    var unpackedTotals: UnpackedTotals? { pipeline.unpackedTotals }
    var reading: BodyReading { BodyReading(tar: tar.reader) }
    var unclaimedRecordByteCount: Int { pipeline.unclaimedRecordByteCount }

    func prepare() async throws { try await pipeline.prepare() }

    /// One piece can expand to any size, so it may take many runs of the pipeline.
    func take(_ piece: ByteBuffer) async throws {
        var rest = form == nil ? piece : try fileBytes(in: piece)
        let start = ContinuousClock.now
        while try unpack(&rest) {
            try await pipeline.pause(inWorkSince: start)
            try await pipeline.prepare()
        }
    }

    func finish() async throws -> ImportedEntry {
        try form?.finish()
        try tar.finish()
        return try await pipeline.finish()
    }

    func abandon() async { await pipeline.abandon() }

    func beginCheckpoint(_ reached: @escaping ImportCheckpoint.Handler) async throws {
        try await pipeline.beginCheckpoint(reached)
    }

    func settleCheckpoint() async throws { try await pipeline.settleCheckpoint() }

    func replay(_ records: [UInt8]) async throws {
        for record in try ImportRecord.decodeAll(records) { try await pipeline.replay(record) }
    }

    func resume(_ reading: BodyReading, tail: [UInt8], contentByteCount: Int) async throws {
        if let reader = reading.tar { tar = makeStream(reader) }
        try await pipeline.resume(tail: tail)
    }

    /// - Returns: Whether there is more to unpack.
    private func unpack(_ piece: inout ByteBuffer) throws -> Bool {
        var hasMore = false
        try piece.readWithUnsafeReadableBytes { bytes in
            var input = bytes
            hasMore = try pipeline.unpack { try tar.next(&input) } || tar.isPaused
            return bytes.count - input.count
        }
        return hasMore
    }

    private func fileBytes(in piece: ByteBuffer) throws -> ByteBuffer {
        var content = ByteBufferAllocator().buffer(capacity: piece.readableBytes)
        try piece.withUnsafeReadableBytes { bytes in
            var input = bytes
            while let event = try form?.next(&input) {
                switch event {
                case .beginFile where !hasFile: hasFile = true
                case .data(let bytes): content.writeBytes(bytes)
                case .endFile: break
                case .beginFile, .directory, .symlink: throw ArchiveContentError.notOneTar
                }
            }
        }
        return content
    }
}

import AsyncSupport
import DatasetIndex
import ImportPipeline
import Importer
import Multiformats
import PosixIO
import ShardStorage
import Spill

/// Takes in the blocks of a CAR, whatever brings its bytes: each is verified and stored as it is, and all
/// must be there below the root.
final class ArchiveImport {
    private let sink: UploadSession
    private let hashers: WorkerPool
    private let scratch: any ScratchSpace
    private var reader = CARReader()
    private var completeness: CARImport?
    private var batch = SectionBatch()
    /// The previous batch, which is verified while `batch` fills.
    private var verifying: OneShot<[CARReader.Section], any Error>?
    /// Encoded `ArchiveRecord`s since the last checkpoint; `nil` when nobody wants them.
    private var records: [UInt8]?
    private(set) var byteCount: UInt64 = 0

    init(sink: UploadSession, storage: LocalStorage, isRecorded: Bool = false) {
        self.sink = sink
        scratch = storage.scratch
        hashers = storage.hashers
        records = isRecorded ? [] : nil
    }

    /// The sections that the bytes complete; to be added in their order, before any more bytes are taken.
    func sections(in bytes: UnsafeRawBufferPointer) throws -> [CARReader.Section] {
        byteCount += UInt64(bytes.count)
        var sections: [CARReader.Section] = []
        for event in try reader.feed(bytes) {
            switch event {
            case .header(let header):
                guard header.roots.count <= 1 else {
                    throw ArchiveContentError.severalRoots(count: header.roots.count)
                }
                try begin(header.roots)
                record(.header(roots: header.roots))
            case .section(let section): sections.append(section)
            }
        }
        return sections
    }

    func add(_ section: CARReader.Section) async throws {
        batch.append(section)
        if batch.isFull { try await submitBatch() }
    }

    /// Starts verifying the current batch and stores the previous one.
    private func submitBatch() async throws {
        let (previous, full) = (verifying, batch)
        batch = SectionBatch()
        verifying = full.isEmpty ? nil : hashers.start { try full.verified() }
        for section in try await previous?.value() ?? [] { try await store(section) }
    }

    private func drain() async throws {
        while verifying != nil || !batch.isEmpty { try await submitBatch() }
    }

    private func store(_ section: CARReader.Section) async throws {
        let copy = UnsafeMutableRawBufferPointer.allocate(
            byteCount: section.block.count, alignment: 16)
        defer { copy.deallocate() }
        copy.copyBytes(from: section.block)
        let block = UnsafeRawBufferPointer(copy)
        guard case .new(let facts) = try completeness!.add(section.cid, block) else { return }
        try await sink.put(section.cid, BlockBytes(payload: block))
        if sink.isIndexed, Skeleton.includes(section.cid, head: block, byteCount: block.count) {
            record(.node(section.cid, section.block))
        } else {
            record(.block(section.cid, byteCount: block.count, facts))
        }
    }

    func finish() async throws -> ImportedEntry {
        try await drain()
        try reader.finish()
        if sink.hasBase { try await completeFromBase() }
        guard let root = try completeness?.finish().first else {
            preconditionFailure("a complete archive has a header with a root")
        }
        let entry = ImportedEntry(
            path: [], cid: root.cid, cumulativeByteCount: root.cumulativeByteCount,
            fileByteCount: UInt64(root.fileByteCount ?? 0), kind: root.kind ?? .file)
        try await sink.entryDone(entry)
        return entry
    }

    /// Takes each block that the root reaches, and the CAR omits, from the base.
    private func completeFromBase() async throws {
        while let missing = try completeness?.nextMissingBlock() {
            let needsBytes = completeness?.isRoot(missing) == true
            guard let bytes = try await sink.reuse(missing, needsBytes: needsBytes) else {
                continue
            }
            try bytes.withUnsafeBytes { try completeness?.descend(into: missing, $0) }
        }
    }

    var hasUnreachableBlocks: Bool { completeness?.hasUnreachableBlocks ?? false }

    // MARK: Going on elsewhere

    var state: CARReader.State { reader.state }

    func checkpoint() async throws -> ImportCheckpoint {
        try await drain()
        guard let records else { preconditionFailure("this import is not recorded") }
        self.records = []
        return ImportCheckpoint(records: records, tail: reader.pending)
    }

    func replay(_ record: ArchiveRecord) async throws {
        switch record {
        case .header(let roots): try begin(roots)
        case .block(let cid, let byteCount, let facts):
            guard completeness != nil else { throw ImportRecordError(offset: 0) }
            try completeness!.addAgain(cid, facts)
            try await sink.putAgain(cid, blockByteCount: byteCount)
        case .node(let cid, let bytes):
            guard completeness != nil else { throw ImportRecordError(offset: 0) }
            _ = try bytes.withUnsafeBytes { try completeness?.add(cid, $0) }
            try await sink.putAgain(cid, bytes: bytes)
        }
    }

    /// Goes on behind what was repeated.
    ///
    /// - Parameters:
    ///   - state: What `state` was.
    ///   - tail: That of the last checkpoint.
    ///   - byteCount: What `byteCount` was.
    func resume(_ state: CARReader.State, tail: [UInt8], byteCount: UInt64) {
        reader = CARReader(resuming: state, pending: tail)
        self.byteCount = byteCount
    }

    private func begin(_ roots: [CID]) throws {
        // The system's generator: an uploader must not foresee how the table is laid out.
        completeness = try CARImport(
            roots: roots, scratch: scratch, seed: UInt64.random(in: 0...UInt64.max))
    }

    private func record(_ record: ArchiveRecord) {
        guard records != nil else { return }
        record.append(to: &records!)
    }
}

import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import NIOCore

/// Why an archive cannot be taken as an upload.
package enum ArchiveContentError: Error, CustomStringConvertible {
    case noArchive
    case notAFile
    case notOneTar
    case wrongHash(CID, offset: UInt64)
    case tooManyRoots(limit: Int)
    case severalRootsRestricted

    package var description: String {
        switch self {
        case .noArchive: "the form has no file; with format=car send a CAR archive"
        case .notAFile: "with format=car the form must contain files, not a directory or symlink"
        case .notOneTar: "with format=tar the form must contain exactly one file"
        case .wrongHash(let cid, let offset):
            "the block at byte \(offset) of the archive does not match its CID \(cid); recreate the "
                + "archive"
        case .severalRootsRestricted:
            "the additional roots of a CAR become pins without a name, which a token that is "
                + "restricted to datasets cannot create; send one root per upload"
        case .tooManyRoots(let limit):
            "the CAR headers list more than \(limit) roots, which is the limit for one upload; send "
                + "the CARs in several uploads, or link the roots from a single one"
        }
    }
}

/// A form with a CAR in each part. A DAG may be spread over them.
final class ArchiveContent: UploadContent {
    private let archive: ArchiveImport
    private var form: UploadReader
    private var hasFile = false

    init(form: UploadReader, archive: ArchiveImport) {
        self.archive = archive
        self.form = form
    }

    var contentByteCount: UInt64 { archive.byteCount }
    var archiveSummary: ArchiveSummary? { archive.summary }

    func prepare() {}

    func take(_ piece: ByteBuffer) async throws {
        for section in try sections(in: piece) { try await archive.add(section) }
    }

    private func sections(in piece: ByteBuffer) throws -> [PooledSection] {
        var sections: [PooledSection] = []
        try piece.withUnsafeReadableBytes { bytes in
            var input = bytes
            while let event = try form.next(&input) {
                switch event {
                case .beginFile:
                    if hasFile { try archive.beginNextFile() }
                    hasFile = true
                case .data(let bytes): sections += try archive.sections(in: bytes)
                case .endFile: break
                case .directory, .symlink: throw ArchiveContentError.notAFile
                }
            }
        }
        return sections
    }

    func finish() async throws -> ImportedEntry {
        try form.finish()
        guard hasFile else { throw ArchiveContentError.noArchive }
        return try await archive.finish()
    }

    func abandon() {}
}

/// The bytes of a CAR, without a form around them.
final class RawArchiveContent: ResumableContent {
    private let archive: ArchiveImport

    init(archive: ArchiveImport) { self.archive = archive }

    var contentByteCount: UInt64 { archive.byteCount }
    var archiveSummary: ArchiveSummary? { archive.summary }

    func prepare() {}

    func take(_ piece: ByteBuffer) async throws {
        for section in try piece.withUnsafeReadableBytes({ try archive.sections(in: $0) }) {
            try await archive.add(section)
        }
    }

    func finish() async throws -> ImportedEntry { try await archive.finish() }

    func abandon() {}

    var reading: BodyReading { BodyReading(archive: archive.state) }
    var unclaimedRecordByteCount: Int { archive.unclaimedRecordByteCount }

    func beginCheckpoint(_ reached: @escaping ImportCheckpoint.Handler) async throws {
        try await archive.beginCheckpoint(reached)
    }

    func settleCheckpoint() async throws { try await archive.settleCheckpoint() }

    func replay(_ records: [UInt8]) async throws {
        for record in try ArchiveRecord.decodeAll(records) { try await archive.replay(record) }
    }

    func resume(_ reading: BodyReading, tail: [UInt8], contentByteCount: Int) {
        guard let state = reading.archive else { return }
        archive.resume(state, tail: tail, byteCount: UInt64(contentByteCount))
    }
}

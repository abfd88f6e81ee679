import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import NIOCore

/// Why an archive cannot be taken as an upload.
package enum ArchiveContentError: Error, CustomStringConvertible {
    case severalArchives
    case noArchive
    case notAFile
    case severalRoots(count: Int)
    case wrongHash(CID, offset: UInt64)

    package var description: String {
        switch self {
        case .severalArchives:
            "the form has more than one file; with format=car send one archive per request"
        case .noArchive: "the form has no file; with format=car send one CAR archive"
        case .notAFile: "with format=car the form must contain one file, not a directory or symlink"
        case .severalRoots(let count):
            "the archive lists \(count) roots; an upload has one root, so send an archive for each"
        case .wrongHash(let cid, let offset):
            "the block at byte \(offset) of the archive does not match its CID \(cid); recreate the "
                + "archive"
        }
    }
}

/// A CAR in the one part of a form.
final class ArchiveContent: UploadContent {
    private let archive: ArchiveImport
    private var form: UploadReader
    private var archiveCount = 0

    init(boundary: MultipartBoundary, archive: ArchiveImport) {
        self.archive = archive
        form = UploadReader(boundary: boundary)
    }

    var contentByteCount: UInt64 { archive.byteCount }
    var hasUnreachableBlocks: Bool { archive.hasUnreachableBlocks }
    var isArchive: Bool { true }

    func prepare() {}

    func take(_ piece: ByteBuffer) async throws {
        for section in try sections(in: piece) { try await archive.add(section) }
    }

    private func sections(in piece: ByteBuffer) throws -> [CARReader.Section] {
        var sections: [CARReader.Section] = []
        try piece.withUnsafeReadableBytes { bytes in
            var input = bytes
            while let event = try form.next(&input) {
                switch event {
                case .beginFile:
                    archiveCount += 1
                    guard archiveCount == 1 else { throw ArchiveContentError.severalArchives }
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
        guard archiveCount == 1 else { throw ArchiveContentError.noArchive }
        return try await archive.finish()
    }

    func abandon() {}
}

/// The bytes of a CAR, without a form around them.
final class RawArchiveContent: ResumableContent {
    private let archive: ArchiveImport

    init(archive: ArchiveImport) { self.archive = archive }

    var contentByteCount: UInt64 { archive.byteCount }
    var hasUnreachableBlocks: Bool { archive.hasUnreachableBlocks }
    var isArchive: Bool { true }

    func prepare() {}

    func take(_ piece: ByteBuffer) async throws {
        for section in try piece.withUnsafeReadableBytes({ try archive.sections(in: $0) }) {
            try await archive.add(section)
        }
    }

    func finish() async throws -> ImportedEntry { try await archive.finish() }

    func abandon() {}

    var reading: BodyReading { BodyReading(archive: archive.state) }

    func checkpoint() async throws -> ImportCheckpoint { try await archive.checkpoint() }

    func replay(_ records: [UInt8]) async throws {
        for record in try ArchiveRecord.decodeAll(records) { try await archive.replay(record) }
    }

    func resume(_ reading: BodyReading, tail: [UInt8], contentByteCount: Int) {
        guard let state = reading.archive else { return }
        archive.resume(state, tail: tail, byteCount: UInt64(contentByteCount))
    }
}

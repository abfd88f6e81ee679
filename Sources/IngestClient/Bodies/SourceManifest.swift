import FileImport
import Importer
import IngestAPI
import Multiformats
import PosixIO

/// What there is to add, as it was when it was first looked at.
struct SourceManifest: Sendable {
    /// Length of the request body that holds it: a form, or a CAR.
    var bodyByteCount: UInt64 = 0
    /// One for every entry, in the order of the walk: 8 bytes an entry.
    var fingerprints: [UInt64] = []
}

/// Something that is being added is not what it was when the upload began.
package struct SourceChanged: Error, CustomStringConvertible {
    let what: String

    /// - Parameter path: `nil` when entries at the end are gone.
    init(at path: ImportPath?) {
        guard let path else {
            what = "its last entries were removed"
            return
        }
        let name = String(
            decoding: Array(path.components.joined(separator: [UInt8(ascii: "/")])), as: UTF8.self)
        what = "\(name) changed or was created, or the preceding entry was removed"
    }

    /// - Parameter failure: Of what could be read before.
    init(by failure: any Error) {
        what = "\(failure)"
    }

    package var description: String {
        "the source changed during the upload: \(what); retry when it is no longer being modified"
    }
}

/// Tells whether an entry is still the same: by its path, kind, size, time and metadata, not by its bytes.
final class EntryFingerprint {
    private let hasher: BlockHasher

    init() throws {
        hasher = try BlockHasher(.sha2_256)
    }

    /// - Parameter status: That of the entry on disk.
    func compute(_ entry: UploadEntry, _ content: WalkedEntry.Content, _ status: FileStatus) throws
        -> UInt64
    {
        var bytes: [UInt8] = []
        bytes.appendNumber(UInt64(entry.path.components.count))
        for name in entry.path.components { bytes.appendRun(name) }
        bytes.appendRun(Array(Self.text(entry.kind, entry.metadata).utf8))
        switch content {
        case .directory: break
        case .file, .unopenedFile:
            for number in [Int64(status.byteCount), status.modifiedSeconds] {
                bytes.appendNumber(UInt64(bitPattern: number))
            }
            bytes.appendNumber(UInt64(status.modifiedNanoseconds))
        case .symlink(let target): bytes.appendRun(target)
        }
        let digest = try bytes.withUnsafeBytes { try hasher.digest($0) }
        return digest[..<8].reduce(0) { $0 << 8 | UInt64($1) }
    }

    /// Saved resume states contain hashes of this text, so it must not follow the names in the source.
    static func text(_ kind: EntryKind, _ metadata: EntryMetadata) -> String {
        let name =
            switch kind {
            case .file: "file"
            case .directory: "directory"
            case .symlink: "symlink"
            }
        let mode = metadata.mode.map { "Optional(\($0))" } ?? "nil"
        let time = metadata.mtime.map {
            "Optional(Importer.UnixFSTime(seconds: \($0.seconds), nanoseconds: \($0.nanoseconds)))"
        }
        return "\(name) EntryMetadata(mode: \(mode), mtime: \(time ?? "nil"))"
    }
}

import Importer

/// Why a tar or zip archive is refused. Offsets in a compressed tar count decompressed bytes.
package enum UnpackError: Error, Equatable, Sendable, CustomStringConvertible {
    /// What the input looks like instead, if that is known.
    case notTar(ForeignFormat?)
    case notZip
    case truncated(offset: UInt64)
    case corrupt(offset: UInt64, reason: String)
    case dataAfterEnd(offset: UInt64)
    /// The offsets in a zip's directory do not count these bytes.
    case dataBeforeZip(byteCount: UInt64)
    case decompression(String)
    case leavesRoot(name: [UInt8])
    case encrypted(name: [UInt8])
    case invalidMember(name: [UInt8], reason: String)
    case unsupported(String)
    case expansion(ExpansionLimit, archiveByteCount: UInt64)
    case largeTree(archiveByteCount: UInt64)

    package var description: String {
        switch self {
        case .notTar(nil):
            "the input is not a tar archive, or its first header is corrupt"
        case .notTar(let format?):
            "the input is \(format.rawValue) data, not a tar archive; \(format.advice)"
        case .notZip:
            "the input is not a zip archive, or it is truncated: it does not end with a central "
                + "directory"
        case .truncated(let offset):
            "the archive is truncated at byte \(offset); copy or create it again"
        case .corrupt(let offset, let reason):
            "the archive is corrupt at byte \(offset): \(reason); copy or create it again"
        case .dataAfterEnd(let offset):
            "data follows the end of the archive at byte \(offset); the archive is corrupt, or "
                + "several were concatenated and must be uploaded separately"
        case .dataBeforeZip(let count) where count.isMultiple(of: 1 << 32):
            "the zip exceeds 4 GiB without ZIP64, as those of older macOS versions do; unpack it "
                + "with `ditto -x -k` and add the directory"
        case .dataBeforeZip(let count):
            "\(count) bytes precede the zip archive; if it is self-extracting, adjust a copy with "
                + "`zip -A`, otherwise it is a member of another archive, which may be truncated"
        case .decompression(let reason): "cannot decompress the archive: \(reason)"
        case .leavesRoot(let name):
            "the archive's path \(readable(name)) contains “..”, which could leave the root; "
                + "create the archive with paths below one directory"
        case .encrypted(let name):
            "the archive's member \(readable(name)) is encrypted; unpack the archive with its "
                + "password and add the directory"
        case .invalidMember(let name, let reason):
            "the archive's member \(readable(name)) is invalid: \(reason)"
        case .unsupported(let feature):
            "\(feature) is not supported; unpack the archive and add the directory"
        case .expansion(let limit, let count):
            "\(count) bytes of the archive expand to more than \(limit.ratio) times their size "
                + "plus \(limit.allowanceByteCount) bytes; if you trust the archive, raise "
                + "max-expansion, or set it to 0 for no limit"
        case .largeTree(let count):
            "the paths in \(count) bytes of the archive, with their directories, take more than "
                + "\(ExpansionLimit.defaultRatio) times that size plus "
                + "\(ExpansionLimit.treeAllowanceByteCount >> 20) MiB; unpack it and add the directory"
        }
    }
}

/// A format that is recognized by its first bytes.
package enum ForeignFormat: String, CaseIterable, Sendable {
    case gzip, zstd, xz, bzip2, zip

    package static let magicByteCount = 10

    package init?(start: some Collection<UInt8>) {
        let bytes = Array(start.prefix(Self.magicByteCount))
        // pzstd starts with a skippable frame.
        let isSkippable = bytes.dropFirst().starts(with: [0x2A, 0x4D, 0x18]) && bytes[0] >> 4 == 5
        let found = isSkippable ? .zstd : Self.allCases.first { bytes.starts(with: $0.magic) }
        // A name in a plain tar can begin with BZh, so the magic of a block or of the end decides.
        let marks: [[UInt8]] = [Array("1AY&SY".utf8), [0x17, 0x72, 0x45, 0x38, 0x50, 0x90]]
        guard let found, found != .bzip2 || marks.contains(Array(bytes.dropFirst(4))) else {
            return nil
        }
        self = found
    }

    private var magic: [UInt8] {
        switch self {
        case .gzip: [0x1F, 0x8B, 0x08]
        case .zstd: [0x28, 0xB5, 0x2F, 0xFD]
        case .xz: [0xFD, 0x37, 0x7A, 0x58]
        case .bzip2: [0x42, 0x5A, 0x68]
        case .zip: [0x50, 0x4B, 0x03, 0x04]
        }
    }

    fileprivate var advice: String {
        switch self {
        case .zip: "use ingest-cli with --format zip"
        case .gzip, .zstd, .xz, .bzip2:
            "it is compressed twice, or sent as a resumable HTTP upload, which takes only a plain tar; "
                + "decompress it first with \(rawValue) -dc"
        }
    }
}

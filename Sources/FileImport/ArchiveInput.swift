import Importer
import PosixIO
import Spill
import Unpacking

/// Says that the file or stream of an `AddInput` is an archive to unpack.
package struct ArchiveOptions: Sendable {
    package enum Format: String, Sendable { case tar, zip }

    let format: Format
    private(set) var limit: ExpansionLimit
    /// See `ZipNames`.
    package var nameEncoding: String?
    package var warn: @Sendable (String) -> Void = { _ in }

    /// - Throws: If this system does not know the encoding.
    package static func check(nameEncoding: String) throws {
        _ = try ZipNames(encoding: nameEncoding)
    }

    /// - Parameter maxExpansion: See `ExpansionLimit.ratio`.
    package init(_ format: Format, maxExpansion: Int? = nil) {
        self.format = format
        limit = ExpansionLimit(ratio: maxExpansion)
        limit.limitsTree = false
    }
}

/// The members of an input's archive, without those that its ignore rules exclude.
package final class ArchiveInput: ArchiveReader {
    /// Every read also checks that the archive is unchanged.
    private struct StableFile: PositionedReader {
        let file: FileDescriptor
        let status: FileStatus

        func read(at offset: UInt64, into bytes: UnsafeMutableRawBufferPointer) throws {
            guard try file.fill(bytes, at: Int(offset)) == bytes.count else {
                throw FileChanged(path: file.path)
            }
            try status.checkUnchanged(file)
        }
    }

    private let reader: any ArchiveReader
    private let rules: IgnoreRules
    /// Whether all members can be listed without reading their content.
    private let isListable: Bool

    package init(_ input: AddInput, _ options: ArchiveOptions) throws {
        rules = input.rules
        if let stream = input.stream {
            guard options.format == .tar else {
                throw SourceError(
                    "a zip archive is read from its end, so it cannot come from \(stream.name); "
                        + "save it to a file first")
            }
            let file = try stream.openFile()
            reader = TarSource(limit: options.limit) { try stream.fill($0, from: file) }
            isListable = false
            return
        }
        guard let entry = try input.walks().first?.next(), case .file(let file) = entry.content
        else { throw SourceError("--format \(options.format) requires a file, not a directory") }
        let source = StableFile(file: file, status: entry.status)
        let byteCount = UInt64(entry.status.byteCount)
        if options.format == .zip {
            let names = try ZipNames(encoding: options.nameEncoding) {
                options.warn(ZipNames.guessWarning)
            }
            reader = try ZipReader(source, byteCount: byteCount, limit: options.limit, names: names)
            isListable = true
            return
        }
        var start = [UInt8](repeating: 0, count: ForeignFormat.magicByteCount)
        _ = try start.withUnsafeMutableBytes { try file.fill($0, at: 0) }
        reader = TarSource(source, byteCount: byteCount, limit: options.limit)
        isListable = ForeignFormat(start: start) == nil
    }

    package func next() throws -> ArchiveEvent? {
        try rules.nextEvent(from: reader.next, skipFile: reader.skipFile)
    }

    /// Checks every header. `nil` for a compressed tar, whose content would have to be read for that.
    package func measure() throws -> SourceSize? {
        guard isListable else { return nil }
        var size = SourceSize.zero
        while case .member(let member)? = try next() {
            try Task.checkCancellation()
            var byteCount = 0
            if case .file(let declared) = member.kind {
                byteCount = Int(clamping: declared)
                try skipFile()
            }
            size = size.adding(byteCount: byteCount)
        }
        return size
    }

    package func skipFile() throws { try reader.skipFile() }
}

extension WalkOmissions {
    package init(_ totals: UnpackedTotals) {
        self.init()
        (specialPaths, warnings) = (totals.skippedPaths, totals.warnings)
        unnamedSpecialCount = totals.skippedCount - totals.skippedPaths.count
    }
}

import CZlib
import Importer
import Spill

/// Reads the stored, Deflate and Deflate64 members of a zip archive, in the order of its central directory.
///
/// Sizes and checksums come from that directory, so data descriptors are never read. Memory does not
/// depend on the number or size of the members.
package final class ZipReader: ArchiveReader {
    private struct OpenFile {
        let entry: ZipEntry
        /// The compressed bytes that were not consumed yet.
        var unread: Range<UInt64>
        var byteCount: UInt64 = 0
        var checksum: UInt = 0
    }

    private static let (stored, deflated, deflated64) = (0, 8, 9)

    private let limit: ExpansionLimit
    private let archiveByteCount: UInt64
    private let records: ReadWindow
    private let contents: ReadWindow
    private let directory: ZipDirectory
    private let inflater = GzipInflater(.deflate)
    private var inflater64: Deflate64Inflater?
    private let names: ZipNames
    private var tree = TreeCost()
    private let output = OwnedBuffer()
    private var recordOffset: UInt64
    private var entryCount: UInt64 = 0
    private var unpackedByteCount: UInt64 = 0
    private var file: OpenFile?

    package init(
        _ source: any PositionedReader, byteCount: UInt64, limit: ExpansionLimit,
        names: ZipNames = ZipNames()
    ) throws {
        (self.limit, self.names) = (limit, names)
        archiveByteCount = byteCount
        records = ReadWindow(source, byteCount: byteCount)
        contents = ReadWindow(source, byteCount: byteCount)
        directory = try ZipDirectory(in: records, byteCount: byteCount)
        recordOffset = directory.range.lowerBound
    }

    /// After an error of the source, the call may be repeated.
    package func next() throws -> ArchiveEvent? {
        if file != nil { return try nextData().map(ArchiveEvent.data) ?? .endFile }
        let before = (recordOffset, entryCount, unpackedByteCount)
        do {
            return try nextMember()
        } catch {
            (recordOffset, entryCount, unpackedByteCount) = before
            file = nil
            throw error
        }
    }

    package func skipFile() { file = nil }

    private func nextMember() throws -> ArchiveEvent? {
        guard let entry = try nextEntry() else { return nil }
        // Members may share compressed bytes, so only their sum reveals a zip bomb.
        unpackedByteCount = unpackedByteCount.saturatingSum(
            max(entry.byteCount, entry.compressedByteCount))
        try limit.check(unpackedByteCount, archiveByteCount: archiveByteCount)
        let content = try open(entry)
        let kind: ArchiveMember.Kind
        switch entry.type {
        case .directory: kind = .directory
        case .special: kind = .special
        case .file: (kind, file) = (.file(byteCount: entry.byteCount), content)
        case .symlink:
            file = content
            var target: [UInt8] = []
            while target.count <= TreeImporter.maximumSymlinkTargetByteCount,
                let bytes = try nextData()
            {
                target += bytes
            }
            kind = .symlink(target: target)
        }
        let member = try ArchiveMember(name: entry.name, kind: kind, metadata: entry.metadata)
        tree.add(member.path)
        try limit.check(tree, archiveByteCount: archiveByteCount)
        return .member(member)
    }

    private func nextEntry() throws -> ZipEntry? {
        func corrupt(_ reason: String) -> UnpackError {
            .corrupt(offset: recordOffset, reason: "the central directory \(reason)")
        }
        let remaining = directory.range.upperBound - recordOffset
        if remaining == 0 {
            // Writers without ZIP64 let the count wrap around.
            guard entryCount == directory.entryCount || entryCount % 65_536 == directory.entryCount
            else { throw corrupt("has \(entryCount) entries, not \(directory.entryCount)") }
            return nil
        }
        guard remaining >= ZipEntry.fixedByteCount,
            case let fixed = try records.bytes(at: recordOffset, atLeast: ZipEntry.fixedByteCount),
            fixed.uint32(0) == 0x0201_4B50, case let count = ZipEntry.byteCount(of: fixed),
            count <= remaining
        else { throw corrupt("has an invalid record") }
        let entry = try ZipEntry(records.bytes(at: recordOffset, atLeast: count), names: names)
        recordOffset += UInt64(count)
        entryCount += 1
        return entry
    }

    /// Checks an entry against its local header, which also tells where the content starts.
    private func open(_ entry: ZipEntry) throws -> OpenFile {
        guard !entry.isEncrypted else { throw UnpackError.encrypted(name: entry.name) }
        guard [Self.stored, Self.deflated, Self.deflated64].contains(entry.method) else {
            let names = [12: "bzip2", 14: "LZMA", 93: "zstd", 95: "xz"]
            throw UnpackError.unsupported(
                "the compression method of \(readable(entry.name)), "
                    + "\(names[entry.method] ?? "number \(entry.method)"),")
        }
        guard entry.byteCount < 1 << 60, entry.type != .directory || entry.byteCount == 0 else {
            throw corrupt(entry, "has an invalid size")
        }
        // The directory may have another order than the members. Extra fields are usually short.
        let header = try contents.bytes(
            at: entry.headerOffset, atLeast: 30 + entry.rawName.count,
            wanted: entry.compressedByteCount.saturatingSum(UInt64(128 + entry.rawName.count)))
        let start = entry.headerOffset + UInt64(30 + header.uint16(26) + header.uint16(28))
        let end = start.saturatingSum(entry.compressedByteCount)
        guard header.uint32(0) == 0x0403_4B50, header.uint16(26) == entry.rawName.count,
            header[30...].starts(with: entry.rawName), end <= directory.range.lowerBound
        else { throw corrupt(entry, "does not match the central directory") }
        inflater.reset()
        inflater64 = entry.method == Self.deflated64 ? Deflate64Inflater() : nil
        return OpenFile(entry: entry, unread: start..<end)
    }

    /// - Returns: `nil` at the end of the open file, which is then verified and closed.
    private func nextData() throws -> UnsafeRawBufferPointer? {
        guard var open = file.take() else { preconditionFailure("no file is open") }
        let bytes: UnsafeRawBufferPointer
        do {
            bytes = try read(&open)
        } catch {
            file = open
            throw error
        }
        open.byteCount += UInt64(bytes.count)
        guard open.byteCount <= open.entry.byteCount else {
            throw corrupt(open.entry, "is longer than declared")
        }
        if let start = bytes.baseAddress, !bytes.isEmpty {
            open.checksum = crc32(
                open.checksum, start.assumingMemoryBound(to: UInt8.self), UInt32(bytes.count))
            file = open
            return bytes
        }
        guard open.byteCount == open.entry.byteCount, open.checksum == open.entry.checksum else {
            throw corrupt(open.entry, "does not match its size and checksum")
        }
        return nil
    }

    /// - Returns: No bytes at the end.
    private func read(_ open: inout OpenFile) throws -> UnsafeRawBufferPointer {
        while true {
            var window = try contents.bytes(
                at: open.unread.lowerBound, atLeast: open.unread.isEmpty ? 0 : 1,
                wanted: open.unread.upperBound - open.unread.lowerBound)
            var input = window.take(Int(clamping: open.unread.upperBound - open.unread.lowerBound))
            var (bytes, consumed) = (input, input.count)
            if open.entry.method != Self.stored {
                do {
                    bytes = output.prefix(
                        try inflater64?.inflate(&input, into: output.bytes)
                            ?? inflater.inflate(&input, into: output.bytes))
                } catch {
                    throw corrupt(open.entry, "has invalid deflate data")
                }
                consumed -= input.count
            }
            open.unread = open.unread.lowerBound + UInt64(consumed)..<open.unread.upperBound
            if !bytes.isEmpty || consumed == 0 { return bytes }
        }
    }

    private func corrupt(_ entry: ZipEntry, _ problem: String) -> UnpackError {
        .corrupt(offset: entry.headerOffset, reason: "\(readable(entry.name)) \(problem)")
    }
}

import Importer

/// Parses an uncompressed tar that arrives in pieces: V7, ustar, pax and GNU, with GNU's four sparse
/// formats.
///
/// The value is the whole state, so a copy that is saved between two pieces resumes the archive.
/// After an error it must be discarded.
package struct TarReader: Equatable, Sendable, Codable {
    /// Of a pax header or a GNU long name.
    static let extensionByteLimit: UInt64 = 8 << 20
    /// Two for each stored part of a sparse file.
    static let extentNumberLimit = 2_000_000
    private static let recordByteCount: UInt64 = 10_240
    /// Begins the index of names that pixz appends.
    private static let indexMagic: [UInt8] = [0xA6, 0x4C, 0x32, 0x2E, 0xD6, 0x14, 0xAE, 0xDB]

    private enum Phase: Equatable, Sendable, Codable {
        case header
        /// The content of a pax header or a GNU long name.
        case extended(TarHeader, byteCount: Int)
        /// The blocks that continue the extents of a GNU sparse header.
        case extentBlocks(TarHeader)
        /// The lines before the content in sparse format 1.0, and the offset where they start.
        case extentLines(TarHeader, start: UInt64)
        case content
        case ended
    }

    private struct OpenFile: Equatable, Sendable, Codable {
        var byteCount: UInt64 = 0
        var position: UInt64 = 0
        /// The offset and size of each stored part.
        var extents: [UInt64] = []
        var extentIndex = 0
        /// The archive offset behind the stored bytes.
        var end: UInt64 = 0
    }

    /// The bytes of the archive that were consumed.
    package private(set) var offset: UInt64 = 0
    private var holeByteCount: UInt64 = 0
    private var phase = Phase.header
    /// Padding and unwanted content that precede the phase.
    private var skipByteCount: UInt64 = 0
    private var buffer: [UInt8] = []
    private var overrides = TarOverrides()
    private var globalMtime: TarOverrides.Time?
    private var extentLineCount: UInt64?
    private var file = OpenFile()
    /// These two are absent from the checkpoints of release 0.4.0.
    private(set) var tree: TreeCost?
    /// Where the second block of the end marker ends.
    private var markerEnd: UInt64?
    /// How much of `indexMagic` has followed the archive.
    private var indexByteCount: Int?

    /// Unsafe only in name: the bytes are never written again.
    nonisolated(unsafe) private static let zeros: UnsafeRawBufferPointer = {
        let bytes = UnsafeMutableRawBufferPointer.allocate(
            byteCount: ArchiveEvent.maximumDataByteCount, alignment: 16)
        bytes.initializeMemory(as: UInt8.self, repeating: 0)
        return UnsafeRawBufferPointer(bytes)
    }()

    package init() {}

    /// The bytes that were consumed, and the holes among them.
    var unpackedByteCount: UInt64 { offset.saturatingSum(holeByteCount) }

    /// The next event; `nil` once `input` is consumed and more is needed.
    package mutating func next(_ input: inout UnsafeRawBufferPointer) throws(UnpackError)
        -> ArchiveEvent?
    {
        while true {
            skipByteCount -= UInt64(take(skipByteCount, from: &input).count)
            var member: ArchiveMember?
            switch phase {
            case .content: return content(&input)
            case .ended:
                try readEnd(&input)
                return nil
            case .header:
                guard let block = collect(TarHeader.byteCount, from: &input) else { return nil }
                member = try begin(TarHeader(bytes: block))
            case .extended(let header, let byteCount):
                guard let bytes = collect(byteCount, from: &input) else { return nil }
                try apply(bytes, of: header)
            case .extentBlocks(let header):
                guard let block = collect(TarHeader.byteCount, from: &input) else { return nil }
                member = try addExtents(0..<504, of: TarHeader(bytes: block), to: header)
            case .extentLines(let header, let start):
                guard !input.isEmpty else { return nil }
                member = try readExtentLine(&input, of: header, start: start)
            }
            guard let member else { continue }
            if tree == nil { tree = TreeCost() }
            tree?.add(member.path)
            return .member(member)
        }
    }

    /// POSIX leaves the rest of the last record undefined. A header there is still another archive.
    private mutating func readEnd(_ input: inout UnsafeRawBufferPointer) throws(UnpackError) {
        let start = markerEnd ?? 0
        let end = (start + Self.recordByteCount - 1) / Self.recordByteCount * Self.recordByteCount
        while !input.isEmpty {
            if let matched = indexByteCount {
                let expected = Self.indexMagic[matched...]
                guard input.prefix(expected.count).elementsEqual(expected.prefix(input.count))
                else {
                    throw .dataAfterEnd(offset: offset - UInt64(matched))
                }
                indexByteCount = matched + min(expected.count, input.count)
                offset += UInt64(input.take(input.count).count)
            } else if (start..<end).contains(offset) {
                guard let block = collect(TarHeader.byteCount, from: &input) else { continue }
                if block.starts(with: Self.indexMagic) { indexByteCount = Self.indexMagic.count }
                guard TarHeader(bytes: block).hasValidChecksum else { continue }
                throw .dataAfterEnd(offset: offset - UInt64(block.count))
            } else {
                let isMarker = offset < start
                var rest = input
                var zeros = rest.take(isMarker ? Int(start - offset) : input.count)
                offset += UInt64(input.take(zeros.dropZeros()).count)
                guard !zeros.isEmpty else { continue }
                guard !isMarker else { throw .dataAfterEnd(offset: offset) }
                indexByteCount = 0
            }
        }
    }

    /// Call it at the end of the input, after `next` has returned `nil`.
    package func finish() throws(UnpackError) {
        guard phase != .ended else { return }
        guard offset >= TarHeader.byteCount else { throw .notTar(ForeignFormat(start: buffer)) }
        throw .truncated(offset: offset)
    }

    /// Passes over the rest of the open file, including its `endFile`.
    mutating func skipFile() {
        precondition(phase == .content, "no file is open")
        holeByteCount = holeByteCount.saturatingSum(
            file.byteCount - file.position - (file.end - offset))
        skip(to: file.end)
    }

    /// Counts up to `limit` bytes as consumed that `next` would only pass over.
    mutating func seek(atMost limit: UInt64) {
        let count = min(limit, skipByteCount)
        offset += count
        skipByteCount -= count
    }

    // MARK: Input

    private mutating func take(_ limit: UInt64, from input: inout UnsafeRawBufferPointer)
        -> UnsafeRawBufferPointer
    {
        let bytes = input.take(Int(clamping: limit))
        offset += UInt64(bytes.count)
        return bytes
    }

    private mutating func collect(_ byteCount: Int, from input: inout UnsafeRawBufferPointer)
        -> [UInt8]?
    {
        let bytes = take(UInt64(byteCount - buffer.count), from: &input)
        buffer.append(contentsOf: bytes)
        return buffer.count == byteCount ? exchange(&buffer, with: []) : nil
    }

    /// Continues with the first block at or after `end`.
    private mutating func skip(to end: UInt64) {
        skipByteCount = end - offset + UInt64(TarHeader.paddingByteCount(after: end))
        phase = .header
    }

    private func corrupt(_ reason: String) -> UnpackError {
        .corrupt(offset: offset, reason: reason)
    }

    // MARK: Headers

    private mutating func begin(_ header: TarHeader) throws(UnpackError) -> ArchiveMember? {
        guard header.hasValidChecksum else {
            if header.bytes.allSatisfy({ $0 == 0 }) {
                guard overrides == TarOverrides() else { throw corrupt("a header is missing") }
                (phase, markerEnd) = (.ended, offset + UInt64(TarHeader.byteCount))
                return nil
            }
            let start = offset - UInt64(TarHeader.byteCount)
            guard start > 0 else { throw .notTar(ForeignFormat(start: header.bytes)) }
            throw .corrupt(offset: start, reason: "the header's checksum is wrong")
        }
        switch header.type {
        case "x", "X", "g", "L", "K":
            let size = try size(header, TarHeader.Field.size)
            guard size <= Self.extensionByteLimit else {
                throw .unsupported("an extended header of more than 8 MiB")
            }
            phase = .extended(header, byteCount: Int(size))
        case "S":
            overrides.realSize = try size(header, TarHeader.Field.realSize)
            return try addExtents(TarHeader.Field.extents, of: header, to: header)
        case "V":
            skip(to: offset + (try storedByteCount(header)))
            overrides = TarOverrides()
        case "M": throw .unsupported("a multi-volume archive")
        case _ where overrides.sparseMajorVersion == 1: phase = .extentLines(header, start: offset)
        default: return try member(header)
        }
        return nil
    }

    private mutating func apply(_ bytes: [UInt8], of header: TarHeader) throws(UnpackError) {
        switch header.type {
        case "L": overrides.path = Array(bytes.prefix { $0 != 0 })
        case "K": overrides.linkPath = Array(bytes.prefix { $0 != 0 })
        case "g":
            var global = TarOverrides(mtime: globalMtime)
            try global.apply(records: bytes, offset: offset)
            globalMtime = global.mtime
        default: try overrides.apply(records: bytes, offset: offset)
        }
        skip(to: offset)
    }

    private func size(_ header: TarHeader, _ field: Range<Int>) throws(UnpackError) -> UInt64 {
        guard let size = header.size(field) else { throw corrupt("a header has an invalid number") }
        return size
    }

    private func storedByteCount(_ header: TarHeader) throws(UnpackError) -> UInt64 {
        if let size = overrides.size { return size }
        return try size(header, TarHeader.Field.size)
    }

    /// - Parameter start: Where the member's stored bytes began, if some of them were consumed.
    private mutating func member(_ header: TarHeader, start: UInt64? = nil) throws(UnpackError)
        -> ArchiveMember
    {
        let name = overrides.sparseName ?? overrides.path ?? header.name
        var link: [UInt8] { overrides.linkPath ?? header.text(TarHeader.Field.linkName) }
        let end = (start ?? offset) + (try storedByteCount(header))
        guard end >= offset else { throw corrupt("a sparse map exceeds its member") }
        let endsInSlash = name.last == UInt8(ascii: "/")
        let kind: ArchiveMember.Kind
        phase = .header
        switch header.type {
        case "0" where endsInSlash, "\0" where endsInSlash, "D":
            kind = .directory
            skip(to: end)
        case "0", "\0", "7", "S":
            try openFile(end: end)
            kind = .file(byteCount: file.byteCount)
        case "1": kind = .hardLink(to: try ArchiveMember.path(link))
        case "2": kind = .symlink(target: link)
        case "3", "4", "6": kind = .special
        case "5": kind = .directory
        default: throw .unsupported("the tar type \(header.type.value) of \(readable(name))")
        }
        defer { overrides = TarOverrides() }
        return try ArchiveMember(name: name, kind: kind, metadata: metadata(header))
    }

    private func metadata(_ header: TarHeader) throws(UnpackError) -> EntryMetadata {
        let own = header.number(TarHeader.Field.mtime).map { TarOverrides.Time(seconds: $0) }
        guard let time = overrides.mtime ?? globalMtime ?? own else {
            throw corrupt("a header has an invalid time")
        }
        let mtime = UnixFSTime(seconds: time.seconds, nanoseconds: time.nanoseconds)
        // Go's zero time means that a member has no metadata.
        if mtime == .absent { return .none }
        return EntryMetadata(
            mode: UInt32(try size(header, TarHeader.Field.mode) & 0o7777), mtime: mtime)
    }

    // MARK: Sparse maps

    /// - Parameter field: Of `block`. The byte behind it says whether another block follows.
    private mutating func addExtents(_ field: Range<Int>, of block: TarHeader, to header: TarHeader)
        throws(UnpackError) -> ArchiveMember?
    {
        guard let numbers = block.extentNumbers(field) else {
            throw corrupt("a sparse map has an invalid number")
        }
        overrides.extents += numbers
        try checkExtentCount(UInt64(overrides.extents.count))
        phase = .extentBlocks(header)
        return block.bytes[field.upperBound] == 0 ? try member(header) : nil
    }

    /// The first line has the number of extents, and each extent has two more.
    private mutating func readExtentLine(
        _ input: inout UnsafeRawBufferPointer, of header: TarHeader, start: UInt64
    ) throws(UnpackError) -> ArchiveMember? {
        if extentLineCount == UInt64(overrides.extents.count) {
            let padding = buffer.count + TarHeader.paddingByteCount(after: offset)
            guard collect(padding, from: &input) != nil else { return nil }
            extentLineCount = nil
            return try member(header, start: start)
        }
        let byte = take(1, from: &input)[0]
        guard byte == 0x0A || buffer.count > 20 else {
            buffer.append(byte)
            return nil
        }
        guard let number = TarOverrides.decimal(exchange(&buffer, with: [])[...]) else {
            throw corrupt("a sparse map has an invalid number")
        }
        if extentLineCount == nil {
            try checkExtentCount(2 * number)
            (extentLineCount, overrides.extents) = (2 * number, [])
        } else {
            overrides.extents.append(number)
        }
        return nil
    }

    private func checkExtentCount(_ numberCount: UInt64) throws(UnpackError) {
        guard numberCount > Self.extentNumberLimit else { return }
        throw .unsupported("a sparse file of more than \(Self.extentNumberLimit / 2) parts")
    }

    // MARK: Content

    private mutating func openFile(end: UInt64) throws(UnpackError) {
        let stored = end - offset
        phase = .content
        guard let realSize = overrides.realSize else {
            guard overrides.extents.isEmpty else { throw corrupt("a sparse file has no size") }
            file = OpenFile(byteCount: stored, extents: [0, stored], end: end)
            return
        }
        let extents = overrides.extents
        var (position, total): (UInt64, UInt64) = (0, 0)
        for index in stride(from: 1, to: extents.count, by: 2) {
            guard extents[index - 1] >= position else { throw corrupt("a sparse map is unordered") }
            position = extents[index - 1] + extents[index]
            total += extents[index]
        }
        guard extents.count.isMultiple(of: 2), position <= realSize, total == stored else {
            throw corrupt("a sparse map does not match its file's size")
        }
        file = OpenFile(byteCount: realSize, extents: extents, end: end)
    }

    private mutating func content(_ input: inout UnsafeRawBufferPointer) -> ArchiveEvent? {
        guard file.position < file.byteCount else {
            skip(to: offset)
            file = OpenFile()
            return .endFile
        }
        var stored = file.byteCount..<file.byteCount
        while file.extentIndex < file.extents.count {
            let start = file.extents[file.extentIndex]
            let end = start + file.extents[file.extentIndex + 1]
            if end > file.position {
                stored = start..<end
                break
            }
            file.extentIndex += 2
        }
        let bytes: UnsafeRawBufferPointer
        if file.position < stored.lowerBound {
            bytes = .init(
                rebasing: Self.zeros.prefix(Int(clamping: stored.lowerBound - file.position)))
            holeByteCount = holeByteCount.saturatingSum(UInt64(bytes.count))
        } else {
            let limit = UInt64(ArchiveEvent.maximumDataByteCount)
            bytes = take(min(limit, stored.upperBound - file.position), from: &input)
        }
        file.position += UInt64(bytes.count)
        return bytes.isEmpty ? nil : .data(bytes)
    }
}

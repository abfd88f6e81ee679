import PosixIO

/// One change in a `DiskJournal`. RFC 0031 has the format.
struct JournalEntry: Equatable, Sendable {
    /// Entries take whole blocks, so that an interrupted write cannot damage an earlier one.
    static let blockByteCount = 4096
    private static let folders: Set<Substring> = ["shards", "roots", "received"]

    private static let magic = Array("ingwal".utf8)
    private static let format: UInt8 = 1
    private static let headByteCount = 24
    private static let checksumByteCount = 8

    /// A folder, a slash and the name of a file.
    let name: String
    /// `nil` for a removal.
    let contents: [UInt8]?

    var byteCount: Int {
        Self.padded(
            Self.headByteCount + name.utf8.count + (contents?.count ?? 0) + Self.checksumByteCount)
    }

    /// - Parameter epoch: Tells the current entries from those that they overwrite.
    func encoded(epoch: UInt64) -> [UInt8] {
        var bytes = Self.magic + [Self.format, contents == nil ? 0 : 1]
        bytes.reserveCapacity(byteCount)
        bytes += Self.littleEndian(epoch)
        bytes += Self.littleEndian(UInt32(name.utf8.count))
        bytes += Self.littleEndian(UInt32(contents?.count ?? 0))
        bytes += name.utf8
        bytes += contents ?? []
        bytes += Self.littleEndian(XXH64.hash(bytes))
        bytes += repeatElement(0, count: byteCount - bytes.count)
        return bytes
    }

    /// The last entry for each name, among those before the first incomplete or outdated one.
    static func loadLatest(from file: FileDescriptor) throws -> [JournalEntry] {
        let end = try file.loadByteCount()
        var latest: [String: JournalEntry] = [:]
        var (offset, firstEpoch): (Int, UInt64?) = (0, nil)
        while let (entry, epoch) = try load(from: file, at: offset, before: end),
            epoch == firstEpoch ?? epoch
        {
            latest[entry.name] = entry
            (offset, firstEpoch) = (offset + entry.byteCount, epoch)
        }
        return latest.values.sorted { $0.name < $1.name }
    }

    private static func load(from file: FileDescriptor, at offset: Int, before end: Int) throws
        -> (JournalEntry, epoch: UInt64)?
    {
        guard offset + blockByteCount <= end else { return nil }
        let head = try file.readAll(count: headByteCount, at: offset)
        guard head.starts(with: magic) else { return nil }
        guard head[6] == format else {
            // A later block may be the contents of an outdated entry.
            if offset == 0 { throw UnsupportedJournal(path: file.path, format: head[6]) }
            return nil
        }
        let nameEnd = headByteCount + Int(number(head[16..<20]))
        let contentsEnd = nameEnd + Int(number(head[20..<24]))
        guard offset + contentsEnd + checksumByteCount <= end else { return nil }
        let bytes = try file.readAll(count: contentsEnd, at: offset)
        let checksum = try file.readAll(count: checksumByteCount, at: offset + contentsEnd)
        guard checksum == littleEndian(XXH64.hash(bytes)) else { return nil }
        let name = String(decoding: bytes[headByteCount..<nameEnd], as: UTF8.self)
        let parts = name.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 2, folders.contains(parts[0]) else { return nil }
        let contents = head[7] == 0 ? nil : Array(bytes[nameEnd...])
        return (JournalEntry(name: name, contents: contents), number(head[8..<16]))
    }

    private static func padded(_ byteCount: Int) -> Int {
        (byteCount + blockByteCount - 1) / blockByteCount * blockByteCount
    }

    private static func littleEndian(_ value: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: value.littleEndian, Array.init)
    }

    private static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }
}

/// A journal that a newer release has written.
struct UnsupportedJournal: Error, CustomStringConvertible {
    let path: String
    let format: UInt8

    var description: String {
        "the journal \(path) has format \(format), which this version does not support; upgrade ingestd"
    }
}

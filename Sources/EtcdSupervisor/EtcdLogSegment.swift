import Multiformats
import PosixIO

/// One file of the write-ahead log of a stopped etcd member, in the format of etcd 3.4 to 3.6.
///
/// Each record is a length of eight bytes, a protobuf message and padding. The message has a type, a
/// CRC-32C that continues that of the previous record, and data.
struct EtcdLogSegment {
    enum RecordType: UInt64 {
        /// Its fields are type, term, index and data.
        case entry = 2
        /// Its fields are term, vote and commit index.
        case state = 3
        case checksum = 4
    }

    private static let sectorByteCount = 512

    private(set) var lastEntry: (term: UInt64, index: UInt64)?
    private(set) var state: (term: UInt64, vote: UInt64, commit: UInt64)?
    private var checksum: UInt32 = 0
    /// The end of the last complete record.
    private var end = 0

    /// Marks all entries in a member's log as committed.
    ///
    /// etcd syncs an entry before it acknowledges it, but its commit index only with the next entry.
    /// `--force-new-cluster` discards what follows that index, which can be acknowledged commands.
    /// The outcome of the other entries was never reported, so they may take effect too.
    ///
    /// A corrupt log stays as it is, and etcd reports it.
    static func commitAllEntries(in directory: String) throws {
        let paths = try FileSystem.loadNames(ifPresent: directory).filter { $0.hasSuffix(".wal") }
            .map { directory + "/" + $0 }
        guard let path = paths.last, let segment = try Self(path), let state = segment.state,
            let entry = try segment.lastEntry
                ?? paths.dropLast().last.flatMap(Self.init)?.lastEntry,
            entry.index > state.commit
        else { return }
        let vote = entry.term > state.term ? 0 : state.vote
        var checksum = segment.checksum
        let record = record(
            .state, [max(state.term, entry.term), vote, entry.index], continuing: &checksum)
        let file = try FileDescriptor(path, for: .update)
        try file.truncate(to: segment.end)
        try file.writeAll(record, at: segment.end)
        try file.synchronize()
    }

    /// Reads the records up to the first incomplete one; `nil` if one is corrupt.
    init?(_ path: String) throws {
        let bytes = try FileSystem.loadFile(path, byteLimit: 1 << 30)
        guard bytes.withUnsafeBytes({ readRecords($0) }) else { return nil }
    }

    /// Encodes a record whose data are numbers in the fields from 1 on.
    static func record(_ type: RecordType, _ numbers: [UInt64], continuing checksum: inout UInt32)
        -> [UInt8]
    {
        let data = message(numbers)
        checksum = crc(of: data, continuing: checksum)
        var body = message([type.rawValue, UInt64(checksum)]) + [3 << 3 | 2]
        Varint.append(UInt64(data.count), to: &body)
        body += data
        let padding = -body.count & 7
        let length = UInt64(body.count) | (padding == 0 ? 0 : UInt64(0x80 | padding) << 56)
        return withUnsafeBytes(of: length.littleEndian, Array.init) + body
            + [UInt8](repeating: 0, count: padding)
    }

    private mutating func readRecords(_ bytes: UnsafeRawBufferPointer) -> Bool {
        while end + 8 <= bytes.count {
            let length = UInt64(
                littleEndian: bytes.loadUnaligned(fromByteOffset: end, as: UInt64.self))
            let body = end + 8..<end + 8 + Int(length & 0x00FF_FFFF_FFFF_FFFF)
            let next = body.upperBound + Int((length >> 56) & 7)
            if body.isEmpty || next > bytes.count { break }
            guard readRecord(at: body, in: bytes) else {
                return Self.hasUnwrittenSector(body.lowerBound..<next, in: bytes)
            }
            end = next
        }
        return true
    }

    private mutating func readRecord(at range: Range<Int>, in bytes: UnsafeRawBufferPointer) -> Bool
    {
        guard let (head, data) = Self.fields(at: range, in: bytes), let number = head[1],
            let stored = head[2].flatMap(UInt32.init(exactly:))
        else { return false }
        let type = RecordType(rawValue: number)
        guard type == .checksum || Self.crc(of: bytes[data], continuing: checksum) == stored else {
            return false
        }
        if type == .entry || type == .state {
            guard let (values, _) = Self.fields(at: data, in: bytes) else { return false }
            let (first, second, third) = (values[1] ?? 0, values[2] ?? 0, values[3] ?? 0)
            if type == .entry {
                lastEntry = (second, third)
            } else {
                state = (first, second, third)
            }
        }
        checksum = stored
        return true
    }

    /// etcd's own test for a write that a power failure has interrupted.
    private static func hasUnwrittenSector(_ range: Range<Int>, in bytes: UnsafeRawBufferPointer)
        -> Bool
    {
        let first = range.lowerBound / sectorByteCount * sectorByteCount
        return stride(from: first, to: range.upperBound, by: sectorByteCount).contains { start in
            bytes[range.clamped(to: start..<start + sectorByteCount)].allSatisfy { $0 == 0 }
        }
    }

    /// The numbers of a message by field, and its only run of bytes; `nil` if it is malformed.
    private static func fields(at range: Range<Int>, in bytes: UnsafeRawBufferPointer) -> (
        [UInt64: UInt64], Range<Int>
    )? {
        var reader = ProtobufReader(bytes, range: range)
        var (numbers, data): ([UInt64: UInt64], Range<Int>) = ([:], 0..<0)
        while !reader.isAtEnd {
            // Where it is malformed does not matter.
            guard let field = try? reader.next() else { return nil }
            if case .varint(let value) = field.value { numbers[field.number] = value }
            if case .bytes(let run) = field.value { data = run }
        }
        return (numbers, data)
    }

    private static func message(_ numbers: [UInt64]) -> [UInt8] {
        var bytes: [UInt8] = []
        for (index, number) in numbers.enumerated() {
            bytes.append(UInt8(index + 1) << 3)
            Varint.append(number, to: &bytes)
        }
        return bytes
    }

    static func crc(of bytes: some Sequence<UInt8>, continuing previous: UInt32) -> UInt32 {
        Array(bytes).withUnsafeBytes {
            UInt32(ReflectedCRC.crc32c.extend(UInt64(previous), by: $0))
        }
    }
}

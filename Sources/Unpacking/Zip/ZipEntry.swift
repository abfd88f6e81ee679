import CZlib
import Importer

/// A record of the central directory (APPNOTE.TXT 4.3.12), with its extra fields applied.
struct ZipEntry {
    enum FileType { case file, directory, symlink, special }

    static let fixedByteCount = 46

    /// As it is stored, to compare with the local header.
    let rawName: [UInt8]
    /// UTF-8 if the encoding is known, with slashes as separators.
    private(set) var name: [UInt8] = []
    let isEncrypted: Bool
    let method: Int
    let checksum: UInt64
    private(set) var compressedByteCount: UInt64
    private(set) var byteCount: UInt64
    private(set) var headerOffset: UInt64
    private(set) var type = FileType.file
    private(set) var metadata = EntryMetadata()

    /// The length of the record that starts with these fixed fields.
    static func byteCount(of fixed: UnsafeRawBufferPointer) -> Int {
        fixedByteCount + fixed.uint16(28) + fixed.uint16(30) + fixed.uint16(32)
    }

    /// - Parameter record: At least `byteCount(of:)` bytes.
    init(_ record: UnsafeRawBufferPointer, names: ZipNames) throws(UnpackError) {
        var rest = UnsafeRawBufferPointer(rebasing: record[Self.fixedByteCount...])
        rawName = Array(rest.take(record.uint16(28)))
        let flags = record.uint16(8)
        isEncrypted = flags & 0x41 != 0
        method = record.uint16(10)
        checksum = record.uint32(16)
        compressedByteCount = record.uint32(20)
        byteCount = record.uint32(24)
        headerOffset = record.uint32(42)
        // FAT, HPFS, NTFS under both of its numbers, and VFAT.
        let isFromWindows = [0, 6, 10, 11, 14].contains(record[5])

        metadata.mtime = Self.time(date: record.uint16(14), time: record.uint16(12))
        var extras = rest.take(record.uint16(30))
        while extras.count >= 4 {
            let head = extras.take(4)
            apply(extra: head.uint16(0), extras.take(head.uint16(2)))
        }
        name = try names.decode(
            name.isEmpty ? rawName : name, isUTF8: flags & 0x800 != 0 || !name.isEmpty,
            isFromWindows: isFromWindows)
        // Unix and macOS.
        apply(attributes: UInt32(record.uint32(38)), hasMode: [3, 19].contains(record[5]))
    }

    private mutating func apply(attributes: UInt32, hasMode: Bool) {
        let mode = hasMode ? attributes >> 16 : 0
        switch mode >> 12 {
        case _ where name.last == UInt8(ascii: "/"): type = .directory
        case 0o12: type = .symlink
        // `zip -` stores the content of a pipe under the pipe's mode.
        case _ where byteCount > 0: type = .file
        case 0 where attributes & 0x10 != 0, 0o04: type = .directory
        case 0o01, 0o02, 0o06, 0o14: type = .special
        default: type = .file
        }
        // What unzip makes of the read-only attribute with a umask of 022.
        let usual: UInt32 = type == .directory ? 0o755 : attributes & 1 != 0 ? 0o444 : 0o644
        metadata.mode = mode == 0 ? usual : mode & 0o7777
    }

    private mutating func apply(extra id: Int, _ field: UnsafeRawBufferPointer) {
        switch id {
        case 0x0001:
            var rest = field
            for number in [\Self.byteCount, \.compressedByteCount, \.headerOffset]
            where self[keyPath: number] == 0xFFFF_FFFF && rest.count >= 8 {
                self[keyPath: number] = rest.take(8).uint64(0)
            }
        case 0x5455 where field.count >= 5 && field[0] & 1 != 0: setUnixTime(field.uint32(1))
        case 0x5855 where field.count >= 8: setUnixTime(field.uint32(4))
        case 0x000A where field.count >= 16 && field.uint16(4) == 1 && field.uint64(8) != 0:
            // NTFS counts 100 ns from 1601.
            let (seconds, ticks) = field.uint64(8).quotientAndRemainder(dividingBy: 10_000_000)
            metadata.mtime = UnixFSTime(
                seconds: Int64(seconds) - 11_644_473_600, nanoseconds: UInt32(ticks * 100))
        case 0x7075 where field.count > 5 && field[0] == 1:
            // The checksum detects a rename by a program that does not know this field.
            guard field.uint32(1) == crc32(0, rawName, UInt32(rawName.count)) else { return }
            name = Array(field[5...])
        default: break
        }
    }

    /// The field is signed, but Info-ZIP stores times after 2038 in it too. The DOS time decides.
    private mutating func setUnixTime(_ bits: UInt64) {
        let isLate = metadata.mtime?.seconds ?? 0 > Int64(Int32.max) - 86_400
        metadata.mtime = UnixFSTime(
            seconds: isLate ? Int64(bits) : Int64(Int32(truncatingIfNeeded: bits)))
    }

    /// A DOS time has no zone. Reading it as UTC gives the same root everywhere.
    private static func time(date: Int, time: Int) -> UnixFSTime {
        let (year, month) = (1980 + date >> 9, min(max(date >> 5 & 15, 1), 12))
        // With years that start in March, the leap day is the last one.
        let (years, months) = month > 2 ? (year, month - 3) : (year - 1, month + 9)
        let leapDays = years / 4 - years / 100 + years / 400
        let days = 365 * years + leapDays + (153 * months + 2) / 5 + max(date & 31, 1) - 719_469
        let seconds = (time >> 11) * 3600 + (time >> 5 & 63) * 60 + (time & 31) * 2
        return UnixFSTime(seconds: Int64(days * 86_400 + seconds))
    }
}

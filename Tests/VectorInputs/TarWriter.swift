import Importer
import Unpacking

/// Encodes members as a plain pax archive, from which `TarReader` reads equal members.
///
/// A member must have both a mode and a time, or neither.
package enum TarWriter {
    private typealias Field = TarHeader.Field

    /// Follows the last member.
    package static let end = [UInt8](repeating: 0, count: 2 * TarHeader.byteCount)

    /// Follows this many bytes of content.
    package static func padding(after byteCount: UInt64) -> [UInt8] {
        [UInt8](repeating: 0, count: TarHeader.paddingByteCount(after: byteCount))
    }

    /// Precedes a member's content.
    package static func head(of member: ArchiveMember) -> [UInt8] {
        var (size, link) = (UInt64(0), [UInt8]())
        let type: Unicode.Scalar
        switch member.kind {
        case .file(let byteCount): (type, size) = ("0", byteCount)
        case .hardLink(let target): (type, link) = ("1", target.joined)
        case .symlink(let target): (type, link) = ("2", target)
        case .directory: type = "5"
        case .special: type = "6"
        }
        let name = member.path.components.isEmpty ? Array("./".utf8) : member.path.joined
        let mtime = member.metadata.mtime ?? .absent
        var records: [UInt8] = []
        if name.count > Field.name.count { records += record("path", name) }
        if link.count > Field.linkName.count || link.contains(0) {
            records += record("linkpath", link)
        }
        if mtime.nanoseconds > 0 { records += record("mtime", text(mtime)) }
        let header = block(
            type, name: name, size: size, link: link, mode: member.metadata.mode ?? 0,
            seconds: mtime.seconds)
        if records.isEmpty { return header }
        let count = UInt64(records.count)
        return block("x", name: Array("PaxHeader".utf8), size: count) + records
            + padding(after: count) + header
    }

    private static func block(
        _ type: Unicode.Scalar, name: [UInt8], size: UInt64, link: [UInt8] = [], mode: UInt32 = 0,
        seconds: Int64 = 0
    ) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: TarHeader.byteCount)
        func set(_ field: Range<Int>, _ text: [UInt8]) {
            for (index, byte) in zip(field, text) { bytes[index] = byte }
        }
        func set(_ field: Range<Int>, _ number: Int64) {
            let isOctal = number >= 0 && number >> (3 * (field.count - 1)) == 0
            for (place, index) in field.dropLast(isOctal ? 1 : 0).reversed().enumerated() {
                bytes[index] =
                    isOctal
                    ? 0x30 | UInt8(number >> (3 * place) & 7)
                    : UInt8(truncatingIfNeeded: number >> (8 * place))
            }
            if !isOctal { bytes[field.lowerBound] |= 0x80 }
        }
        set(Field.name, name)
        set(Field.mode, Int64(mode))
        set(Field.size, Int64(size))
        set(Field.mtime, seconds)
        bytes[Field.type] = UInt8(ascii: type)
        set(Field.linkName, link)
        set(
            Field.magic.lowerBound..<Field.magic.upperBound + 2,
            TarHeader.ustarMagic + [0x30, 0x30])
        set(Field.checksum, Int64(TarHeader(bytes: bytes).sum))
        return bytes
    }

    private static func record(_ key: String, _ value: [UInt8]) -> [UInt8] {
        // The length includes its own digits.
        let rest = key.utf8.count + value.count + 3
        let length = rest + String(rest + String(rest).count).count
        return Array("\(length) \(key)=".utf8) + value + [0x0A]
    }

    private static func text(_ time: UnixFSTime) -> [UInt8] {
        let isNegative = time.seconds < 0
        let whole = isNegative ? "-\(-(time.seconds + 1))" : "\(time.seconds)"
        let fraction = isNegative ? 1_000_000_000 - time.nanoseconds : time.nanoseconds
        return Array("\(whole).\(String(1_000_000_000 + fraction).dropFirst())".utf8)
    }
}

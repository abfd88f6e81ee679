import Importer

/// A header block in the V7, ustar (POSIX.1-2017, pax) or GNU layout.
package struct TarHeader: Equatable, Sendable, Codable {
    package static let byteCount = 512

    package enum Field {
        package static let name = 0..<100
        package static let mode = 100..<108
        package static let size = 124..<136
        package static let mtime = 136..<148
        package static let checksum = 148..<156
        package static let type = 156
        package static let linkName = 157..<257
        package static let magic = 257..<263
        static let prefix = 345..<500
        /// Of a GNU sparse file.
        static let extents = 386..<482
        static let realSize = 483..<495
    }

    package static let ustarMagic = Array("ustar\0".utf8)

    let bytes: [UInt8]

    package init(bytes: [UInt8]) { self.bytes = bytes }

    var type: Unicode.Scalar { Unicode.Scalar(bytes[Field.type]) }

    var name: [UInt8] {
        // The GNU layout has another magic, and times in place of the prefix.
        guard bytes[Field.prefix.lowerBound] != 0, bytes[Field.magic] == Self.ustarMagic[...] else {
            return text(Field.name)
        }
        return text(Field.prefix) + [UInt8(ascii: "/")] + text(Field.name)
    }

    /// The sum of all bytes, with spaces in place of the checksum.
    package var sum: Int {
        bytes.withUnsafeBufferPointer { bytes in
            var sum = Field.checksum.count * 32
            for byte in bytes { sum &+= Int(byte) }
            for byte in bytes[Field.checksum] { sum &-= Int(byte) }
            return sum
        }
    }

    var hasValidChecksum: Bool {
        guard let stored = number(Field.checksum) else { return false }
        // Some old programs added the bytes as signed numbers.
        return stored == sum || stored == sum - 256 * bytes.count { $0 >= 0x80 }
    }

    func text(_ field: Range<Int>) -> [UInt8] { Array(bytes[field].prefix { $0 != 0 }) }

    /// Reads octal digits, or GNU's base-256 form; `nil` if the field is neither or too large.
    func number(_ field: Range<Int>) -> Int64? {
        let first = bytes[field.lowerBound]
        guard first < 0x80 else {
            // The second bit is the sign of a two's complement.
            var value = Int64(first & 0x3F) - Int64(first & 0x40)
            for byte in bytes[field].dropFirst() {
                guard (-1 << 55..<1 << 55).contains(value) else { return nil }
                value = value << 8 | Int64(byte)
            }
            return value
        }
        var value: Int64 = 0
        var rest = bytes[field].drop { $0 == 0x20 }
        while let digit = rest.first, digit & 0xF8 == 0x30 {
            value = value << 3 | Int64(digit & 7)
            rest.removeFirst()
        }
        return rest.first ?? 0 == 0 || rest.first == 0x20 ? value : nil
    }

    func size(_ field: Range<Int>) -> UInt64? { number(field).flatMap(UInt64.init(exactly:)) }

    /// The offsets and sizes in a GNU sparse header or one of its extension blocks.
    func extentNumbers(_ field: Range<Int>) -> [UInt64]? {
        var numbers: [UInt64] = []
        for start in stride(from: field.lowerBound, to: field.upperBound, by: 24) {
            if bytes[start + 12] == 0 { break }
            guard let offset = size(start..<start + 12), let count = size(start + 12..<start + 24)
            else { return nil }
            numbers += [offset, count]
        }
        return numbers
    }

    /// The zeros that complete a block after this many bytes.
    package static func paddingByteCount(after count: UInt64) -> Int {
        Int((0 &- count) % UInt64(byteCount))
    }
}

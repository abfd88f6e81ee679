/// A reflected CRC of up to 64 bits that starts with all ones and is inverted at the end.
package struct ReflectedCRC: Sendable {
    package static let crc32 = ReflectedCRC(polynomial: 0xEDB8_8320, width: 32)
    package static let crc32c = ReflectedCRC(polynomial: 0x82F6_3B78, width: 32)
    package static let crc64nvme = ReflectedCRC(polynomial: 0x9A6C_9329_AC4B_C9B5, width: 64)

    private let polynomial: UInt64
    private let width: Int
    /// Entry `256 * n + byte` is the remainder of that byte followed by `n` zero bytes.
    private let tables: [UInt64]

    private init(polynomial: UInt64, width: Int) {
        var tables = (0..<256 as Range<UInt64>).map { byte in
            (0..<8).reduce(byte) { value, _ in value >> 1 ^ (value & 1) * polynomial }
        }
        for index in 0..<15 * 256 {
            tables.append(tables[index] >> 8 ^ tables[Int(tables[index] & 255)])
        }
        self.polynomial = polynomial
        self.width = width
        self.tables = tables
    }

    /// Extends a CRC by 16 bytes per step (Kounavis and Berry's slicing). The empty message has 0.
    package func extend(_ crc: UInt64, by bytes: UnsafeRawBufferPointer) -> UInt64 {
        let ones = UInt64.max >> (64 - width)
        return tables.withUnsafeBufferPointer { tables in
            let table = tables.baseAddress!
            var (state, offset) = (crc ^ ones, 0)
            while offset + 16 <= bytes.count {
                let first = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                let second = bytes.loadUnaligned(fromByteOffset: offset + 8, as: UInt64.self)
                state =
                    Self.remainder(of: second.littleEndian, table)
                    ^ Self.remainder(of: first.littleEndian ^ state, table + 2048)
                offset += 16
            }
            for byte in bytes[offset...] {
                state = state >> 8 ^ table[Int(UInt8(truncatingIfNeeded: state) ^ byte)]
            }
            return state ^ ones
        }
    }

    /// The CRC of two concatenated messages: the first times x^(8n), plus the second.
    package func combine(_ first: UInt64, _ second: UInt64, secondByteCount: Int) -> UInt64 {
        var (shifted, power, rest) = (first, UInt64(1) << (width - 9), secondByteCount)
        while rest > 0 {
            if rest & 1 == 1 { shifted = multiply(shifted, power) }
            power = multiply(power, power)
            rest >>= 1
        }
        return shifted ^ second
    }

    /// The product modulo the polynomial. The highest bit is the coefficient of x^0.
    private func multiply(_ left: UInt64, _ right: UInt64) -> UInt64 {
        var (product, term) = (UInt64(0), right)
        for bit in (0..<width).reversed() {
            product ^= (left >> bit & 1) * term
            term = term >> 1 ^ (term & 1) * polynomial
        }
        return product
    }

    @inline(__always)
    private static func remainder(of word: UInt64, _ table: UnsafePointer<UInt64>) -> UInt64 {
        let word = Int(truncatingIfNeeded: word)
        var sum = table[1792 + word & 255]
        sum ^= table[1536 + (word &>> 8) & 255]
        sum ^= table[1280 + (word &>> 16) & 255]
        sum ^= table[1024 + (word &>> 24) & 255]
        sum ^= table[768 + (word &>> 32) & 255]
        sum ^= table[512 + (word &>> 40) & 255]
        sum ^= table[256 + (word &>> 48) & 255]
        return sum ^ table[(word &>> 56) & 255]
    }
}

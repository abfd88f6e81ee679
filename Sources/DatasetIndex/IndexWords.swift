/// All numbers in an index are big-endian 64-bit words. Positions count words.
extension UnsafeRawBufferPointer {
    func word(at position: Int) -> UInt64 {
        UInt64(bigEndian: loadUnaligned(fromByteOffset: 8 * position, as: UInt64.self))
    }

    /// A count or offset, small enough that arithmetic on it cannot overflow.
    func number(at position: Int) throws -> Int {
        let value = word(at: position)
        guard value < 1 << 52 else { throw CorruptIndex("the number \(value) is out of range") }
        return Int(value)
    }
}

extension UnsafeMutableRawBufferPointer {
    func storeWord(_ value: UInt64, at position: Int) {
        storeBytes(of: value.bigEndian, toByteOffset: 8 * position, as: UInt64.self)
    }
}

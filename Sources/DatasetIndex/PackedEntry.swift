/// The form of an index entry while it is sorted, which saves a quarter of its scratch space.
///
/// The key is followed by the other words, each as a length and its significant bytes. Packed
/// entries therefore sort like the entries themselves.
enum PackedEntry {
    static let maximumByteCount = IndexEntry.byteCount + words.count + 1

    private static let keyByteCount = 32
    private static let words = 4..<8

    /// - Parameter isExternal: The entry's node offset refers to `ExternalNodes`.
    /// - Returns: The length of the packed entry.
    static func pack(
        _ entry: UnsafeRawBufferPointer, isExternal: Bool,
        into packed: UnsafeMutableRawBufferPointer
    ) -> Int {
        packed.copyMemory(from: UnsafeRawBufferPointer(rebasing: entry[..<keyByteCount]))
        var end = keyByteCount
        for position in words {
            let word = entry.word(at: position)
            let zeroCount = word.leadingZeroBitCount / 8
            packed[end] = UInt8(8 - zeroCount)
            packed.storeBytes(
                of: (word << (8 * zeroCount)).bigEndian, toByteOffset: end + 1, as: UInt64.self)
            end += 9 - zeroCount
        }
        guard isExternal else { return end }
        packed[end] = 0
        return end + 1
    }

    /// - Parameter externalOffset: Where the external nodes start in the skeleton.
    static func unpack(
        _ packed: UnsafeRawBufferPointer, externalOffset: Int,
        into entry: UnsafeMutableRawBufferPointer
    ) {
        entry.copyMemory(from: UnsafeRawBufferPointer(rebasing: packed[..<keyByteCount]))
        var start = keyByteCount
        for position in words {
            let end = start + 1 + Int(packed[start])
            var word: UInt64 = 0
            for index in start + 1..<end { word = word << 8 | UInt64(packed[index]) }
            // The node offset is in the low bits of the last word.
            if position == words.last, end < packed.count { word += UInt64(externalOffset) }
            entry.storeWord(word, at: position)
            start = end
        }
    }
}

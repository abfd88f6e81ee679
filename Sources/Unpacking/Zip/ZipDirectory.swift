/// The place of a zip archive's central directory (APPNOTE.TXT 4.3.14 to 4.3.16).
struct ZipDirectory {
    let range: Range<UInt64>
    let entryCount: UInt64

    private static let endByteCount = 22
    private static let locatorByteCount = 20

    init(in window: ReadWindow, byteCount: UInt64) throws {
        var end = try Self.findEnd(in: window, byteCount: byteCount)
        var record = try window.bytes(at: end, atLeast: Self.endByteCount)
        var (start, size, count) = (record.uint32(16), record.uint32(12), UInt64(record.uint16(10)))
        var disk = UInt64(record.uint16(4))
        if end >= Self.locatorByteCount {
            let locator = try window.bytes(
                at: end - UInt64(Self.locatorByteCount), atLeast: Self.locatorByteCount)
            if locator.uint32(0) == 0x0706_4B50 {
                guard locator.uint32(16) <= 1 else { throw UnpackError.unsupported("a split zip") }
                let actual = end - min(end, UInt64(Self.locatorByteCount + 56))
                end = locator.uint64(8)
                if end < actual, try window.bytes(at: end, atLeast: 4).uint32(0) != 0x0606_4B50,
                    try window.bytes(at: actual, atLeast: 4).uint32(0) == 0x0606_4B50
                {
                    throw UnpackError.dataBeforeZip(byteCount: actual - end)
                }
                record = try window.bytes(at: end, atLeast: 56)
                guard record.uint32(0) == 0x0606_4B50 else {
                    throw UnpackError.corrupt(
                        offset: end, reason: "the ZIP64 end record is missing")
                }
                (start, size, count) = (record.uint64(48), record.uint64(40), record.uint64(32))
                disk = record.uint32(16)
            }
        }
        guard disk == 0 else { throw UnpackError.unsupported("a split zip") }
        // Tolerating a shift would mistake a zip inside a truncated one for the archive.
        guard start <= end, size == end - start else {
            if start < end, size < end - start,
                try window.bytes(at: end - size, atLeast: 4).uint32(0) == 0x0201_4B50
            {
                throw UnpackError.dataBeforeZip(byteCount: end - size - start)
            }
            throw UnpackError.corrupt(
                offset: end, reason: "the central directory is not where the end record says")
        }
        range = start..<end
        entryCount = count
    }

    /// Finds the end record. Other bytes may follow its comment, unless they have further zip records,
    /// as after an update that was cut off.
    private static func findEnd(in window: ReadWindow, byteCount: UInt64) throws -> UInt64 {
        let count = Int(min(byteCount, 128 << 10))
        let start = byteCount - UInt64(count)
        let tail = try window.bytes(at: start, atLeast: count)
        let paddingStart = (tail.lastIndex { $0 != 0 } ?? -1) + 1
        var (followed, lastRecord): (Int?, Int?) = (nil, nil)
        for index in stride(from: count - 4, through: 0, by: -1) {
            let signature = tail.uint32(index)
            if signature == 0x0605_4B50, index + endByteCount <= count {
                let end = index + endByteCount + tail.uint16(index + 20)
                if (paddingStart...count).contains(end) { return start + UInt64(index) }
                if end <= count, lastRecord ?? -1 < end { followed = followed ?? index }
            } else if signature == 0x0403_4B50 || signature == 0x0201_4B50 {
                lastRecord = lastRecord ?? index
            }
        }
        guard let followed else { throw UnpackError.notZip }
        return start + UInt64(followed)
    }
}

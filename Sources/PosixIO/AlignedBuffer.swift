import Glibc

/// Memory at an address that is a multiple of 4096, as direct I/O asks for; zeros at first.
///
/// Its pages come from the system at their first use and go back when it is released. That first
/// use is costly, so whoever needs buffers again and again keeps them.
///
/// `@unchecked Sendable`: raw memory that is handed from one owner to the next. Whoever holds the
/// buffer sees to it that nobody else writes to it meanwhile.
package final class AlignedBuffer: @unchecked Sendable {
    /// Valid as long as this object is.
    package let base: UnsafeMutableRawPointer
    package let byteCount: Int

    private static let hugePageByteCount = 2 << 20

    /// - Parameter byteCount: At least 1.
    package init(byteCount: Int) {
        precondition(byteCount > 0, "an empty buffer has no address")
        // Linux aligns a mapping to huge pages only if its length is a multiple of their size.
        let usedByteCount = Self.round(byteCount, upTo: Int(getpagesize()))
        let mappedByteCount =
            byteCount > Self.hugePageByteCount
            ? Self.round(byteCount, upTo: Self.hugePageByteCount) : usedByteCount
        let memory = mmap(
            nil, mappedByteCount, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        guard let memory, memory != MAP_FAILED else {
            fatalError("cannot allocate a buffer of \(byteCount) bytes")
        }
        if mappedByteCount > usedByteCount {
            munmap(memory + usedByteCount, mappedByteCount - usedByteCount)
        }
        // Fewer, larger pages are cheaper to make, to look up and to pin for direct I/O. Where the
        // system has none to give, ordinary ones serve as well.
        if byteCount >= Self.hugePageByteCount { madvise(memory, byteCount, MADV_HUGEPAGE) }
        base = memory
        self.byteCount = byteCount
    }

    private static func round(_ count: Int, upTo unit: Int) -> Int {
        (count + unit - 1) / unit * unit
    }

    deinit { munmap(base, byteCount) }

    package var bytes: UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: base, count: byteCount)
    }
}

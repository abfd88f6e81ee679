import NIOCore

extension [ByteBuffer] {
    /// Few writes, each with less than 1 MiB of ciphertext: a connection keeps its largest buffer.
    static let encryptedWriteByteCount = 960 << 10

    var byteCount: Int { reduce(0) { $0 + $1.readableBytes } }

    /// The same bytes as slices, in groups of at most `limit` bytes.
    func writes(ofAtMost limit: Int = encryptedWriteByteCount) -> [[ByteBuffer]] {
        var writes: [[ByteBuffer]] = []
        var free = 0
        for var rest in self {
            while rest.readableBytes > 0 {
                if free == 0 {
                    writes.append([])
                    free = limit
                }
                let count = Swift.min(free, rest.readableBytes)
                if let slice = rest.readSlice(length: count) {
                    writes[writes.count - 1].append(slice)
                }
                free -= count
            }
        }
        return writes
    }
}

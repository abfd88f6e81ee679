import Multiformats

/// The format of `GET /uploads/ID/blocks?by-shard=true`: for each shard, a record with its key and the
/// size 0, followed by one for each of its blocks.
package enum ShardListing {
    /// Tells it from the plain list, which a service sends if it cannot release shards.
    package static let contentType = "application/vnd.ingestd.shard-listing"
    /// A multihash key, and a size as a big-endian number of 32 bits.
    package static let recordByteCount = 36
    /// The most shards that one request releases.
    package static let releaseLimit = 1000

    package static func record(_ key: Key32, byteCount: Int) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: 32)
        bytes.withUnsafeMutableBytes { key.write(to: $0) }
        return bytes + withUnsafeBytes(of: UInt32(clamping: byteCount).bigEndian, Array.init)
    }

    package static func decode(_ record: ArraySlice<UInt8>) -> (key: Key32, byteCount: Int) {
        let key = record.prefix(32).withUnsafeBytes { Key32(bytes: $0) }
        return (key, record.dropFirst(32).reduce(0) { $0 << 8 | Int($1) })
    }
}

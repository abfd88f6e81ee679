import Multiformats
import PosixIO

/// The keys of the dag-pb nodes of the import that a `HashCache` records, such as its directories.
///
/// The file has the frames of a `HashCache`: the import's root, then keys of 32 bytes.
package enum HashCacheNodes {
    /// Calls `body` with concatenated keys, unless the file is absent or describes another root.
    /// It stops at a corrupt frame.
    package static func read(
        _ cache: HashCache, of root: CID, _ body: ([UInt8]) throws -> Void
    ) rethrows {
        let cache = cache.readable
        // Without the keys, the client has to ask the service about more blocks.
        guard let file = try? FileDescriptor(cache.nodesPath, for: .read),
            let recorded = try? CID(bytes: cache.readFrame(of: file, at: 0)),
            recorded.asV1 == root.asV1
        else { return }
        var offset = HashCache.headerByteCount
        while let keys = try? cache.readFrame(of: file, at: offset), !keys.isEmpty {
            try body(keys)
            offset += HashCache.frameHeadByteCount + keys.count
        }
    }
}

extension Key32 {
    /// The 32 bytes, as the hash cache and the API encode a key.
    package var bytes: [UInt8] {
        [word0, word1, word2, word3].flatMap { withUnsafeBytes(of: $0.bigEndian) { Array($0) } }
    }
}

import Multiformats
import Pinset
import ShardReading

/// Derives the lengths of the CIDs in a shard's plain sections, which its digest index does not list.
struct CIDLengths {
    private var plainCount = 0
    /// The CIDs of the plain sections, and all blocks as they are stored.
    private var byteCount = 0
    private var lastEnd = 0

    /// - Parameter sections: In the order of the file.
    mutating func add(_ sections: [ListedSection]) {
        // An envelope can be listed under two keys.
        for section in sections where section.end != lastEnd {
            lastEnd = section.end
            if let envelope = section.envelopeByteCount {
                byteCount += envelope
            } else {
                plainCount += 1
                byteCount += Self.contentByteCount(ofSection: section.byteCount)
            }
        }
    }

    func average(is cidByteCount: Int, in shard: ShardDescription) -> Bool {
        byteCount - shard.storedByteCount == plainCount * cidByteCount
    }

    /// Without the varint that precedes the CID.
    private static func contentByteCount(ofSection byteCount: Int) -> Int {
        let estimate = byteCount - Varint.byteCount(UInt64(byteCount))
        return byteCount - Varint.byteCount(UInt64(estimate))
    }
}

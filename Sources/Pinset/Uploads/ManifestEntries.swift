import Multiformats

/// The entries of a manifest by number. A sealed shard takes only the 32 bytes of its digest.
struct ManifestEntries: RandomAccessCollection, ExpressibleByArrayLiteral, Equatable, Sendable {
    /// Zero for the numbers in `others`.
    private var digests: [Key32] = []
    /// Reservations, vacancies, and shards with an unusual CID.
    private var others: [Int: Manifest.Entry] = [:]

    init(arrayLiteral entries: Manifest.Entry...) {
        for entry in entries { set(entry, at: count) }
    }

    var startIndex: Int { 0 }
    var endIndex: Int { digests.count }
    var vacantCount: Int { others.values.count { $0 == .vacant } }

    subscript(number: Int) -> Manifest.Entry {
        if let other = others[number] { return other }
        return withUnsafeTemporaryAllocation(byteCount: 32, alignment: 8) { bytes in
            digests[number].write(to: bytes)
            return .sealed(CID(shardDigest: UnsafeRawBufferPointer(bytes)))
        }
    }

    /// Replaces an entry, or appends the next one.
    mutating func set(_ entry: Manifest.Entry, at number: Int) {
        var digest = Key32(0, 0, 0, 0)
        if let cid = entry.shard, cid.isShardDigest {
            digest = cid.withDigest { Key32(bytes: $0) }
            others[number] = nil
        } else {
            others[number] = entry
        }
        if number == count { digests.append(digest) } else { digests[number] = digest }
    }

    mutating func popLast() -> Manifest.Entry? {
        guard let last else { return nil }
        digests.removeLast()
        others[digests.count] = nil
        return last
    }

    mutating func reserveCapacity(_ count: Int) { digests.reserveCapacity(count) }
}

import Multiformats

/// The shard files of a store, by serial and by shard, with constant-time operations.
///
/// Each CID is stored once, in a dense array. Dictionaries keyed by CID would repeat it and leave up
/// to five eighths of those large slots empty.
struct CopyTable {
    private struct Entry {
        let copy: ShardCopyID
        let serial: UInt32
        /// The next entry whose shard has the same fingerprint.
        var next: UInt32?
        var lastClaim: UInt64
    }

    private var entries: [Entry] = []
    private var positions: [UInt32: Int32] = [:]
    /// The first serial of each fingerprint's chain.
    private var chains: [UInt32: UInt32] = [:]

    var count: Int { entries.count }
    var all: [ShardCopyID] { entries.map(\.copy) }

    subscript(serial: UInt32) -> ShardCopyID? { position(of: serial).map { entries[$0].copy } }

    /// The serial of a copy.
    subscript(copy: ShardCopyID) -> UInt32? { position(of: copy).map { entries[$0].serial } }

    /// All generations of a shard, in ascending order.
    func copies(of shard: CID) -> [ShardCopyID] {
        chain(of: shard).map { entries[$0].copy }.filter { $0.shard == shard }
            .sorted { $0.generation < $1.generation }
    }

    /// The number of the copy's most recent claim, or 0.
    func lastClaim(on copy: ShardCopyID) -> UInt64 {
        position(of: copy).map { entries[$0].lastClaim } ?? 0
    }

    mutating func setLastClaim(_ number: UInt64, on copy: ShardCopyID) {
        if let position = position(of: copy) { entries[position].lastClaim = number }
    }

    mutating func insert(_ copy: ShardCopyID, serial: UInt32, lastClaim: UInt64 = 0) {
        precondition(positions[serial] == nil, "each file has its own serial")
        let next = chains.updateValue(serial, forKey: Self.fingerprint(of: copy.shard))
        positions[serial] = Int32(entries.count)
        entries.append(Entry(copy: copy, serial: serial, next: next, lastClaim: lastClaim))
    }

    mutating func remove(_ serial: UInt32) {
        guard let position = position(of: serial) else { return }
        let entry = entries[position]
        if let previous = chain(of: entry.copy.shard).first(where: { entries[$0].next == serial }) {
            entries[previous].next = entry.next
        } else {
            chains[Self.fingerprint(of: entry.copy.shard)] = entry.next
        }
        entries.swapAt(position, entries.count - 1)
        positions[entries[position].serial] = Int32(position)
        positions[serial] = nil
        entries.removeLast()
    }

    private func position(of serial: UInt32) -> Int? { positions[serial].map { Int($0) } }

    private func position(of copy: ShardCopyID) -> Int? {
        chain(of: copy.shard).first { entries[$0].copy == copy }
    }

    private func chain(of shard: CID) -> [Int] {
        var found: [Int] = []
        var next = chains[Self.fingerprint(of: shard)]
        while let serial = next, let position = position(of: serial) {
            found.append(position)
            next = entries[position].next
        }
        return found
    }

    private static func fingerprint(of shard: CID) -> UInt32 {
        UInt32(truncatingIfNeeded: shard.hashValue)
    }
}

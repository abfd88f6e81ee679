import AsyncSupport
import Multiformats
import Synchronization

/// The lock of a `ShardStoreState`. Event loops take it, so no system call is made under it.
final class ShardStoreLock: Sendable {
    private let state = Mutex(ShardStoreState())

    func withLock<Result>(_ body: (inout ShardStoreState) throws -> Result) rethrows -> Result {
        var closed: [ShardFile] = []
        defer { withExtendedLifetime(closed) {} }
        return try state.withLock { state in
            defer { closed = exchange(&state.closed, with: []) }
            return try body(&state)
        }
    }
}

/// What `ShardStore` knows of the copies on disk, of who holds on to them, and of who reads.
struct ShardStoreState {
    var copies = CopyTable()
    var open: [UInt32: ShardFile] = [:]
    /// Files that left `open` and are released once the lock is.
    fileprivate var closed: [ShardFile] = []
    /// Copies whose files are losing their names, so that they cannot be claimed.
    var leaving: Set<ShardCopyID> = []
    var listings = ShardListingSchedule()
    /// Serials of open files, least recently used first.
    var recency: [UInt32] = []
    /// Copies whose upload does not know yet whether they are held: nobody removes them.
    var claims: [ShardCopyID: Int] = [:]
    /// Claims are numbered through the life of the store.
    var claimCount: UInt64 = 0
    var nextSerial: UInt32 = 0
    var lastHit: UInt32?
    /// Damaged copies: their blocks cannot be found before the next start.
    var unusable: Set<UInt32> = []
    /// Copies of which something seems to be damaged; the same shard replaces them when it comes again.
    var damaged: Set<UInt32> = [] {
        didSet { if !damaged.isEmpty { suspicions.signal() } }
    }
    let suspicions = WakeSignal()
    /// Those of them that were read and are damaged for certain.
    var condemned: Set<UInt32> = []
    /// Those that were condemned when a new file took their name.
    var replacedWhileCondemned: Set<UInt32> = []
    /// Sealed copies that belong to a committed root, so that their blocks may be read.
    var readable: Set<UInt32> = []
    /// All other copies, so that listing them does not scan the store.
    var unreadable: Set<UInt32> = []
    /// What is being read, by the number of the read.
    var reads: [UInt64: CID] = [:]
    var nextRead: UInt64 = 0
    /// Removals that wait for older reads: the number of the first read they need not wait for.
    var waiting: [ShardRemoval: UInt64] = [:]
    /// Copies that wait for that, by serial: the number of the first read that does not see them.
    var hidden: [UInt32: UInt64] = [:]

    mutating func insert(_ copy: ShardCopyID, serial: UInt32, lastClaim: UInt64 = 0) {
        copies.insert(copy, serial: serial, lastClaim: lastClaim)
        unreadable.insert(serial)
        nextSerial = max(nextSerial, serial + 1)
    }

    mutating func reserveSerial() -> UInt32 {
        defer { nextSerial += 1 }
        return nextSerial
    }

    mutating func markReadable(_ serial: UInt32) {
        guard unreadable.remove(serial) != nil else { return }
        readable.insert(serial)
        // Iterating a set takes time in proportion to its capacity, which never shrinks by itself.
        if unreadable.capacity > 8 * max(unreadable.count, 64) {
            unreadable = Set(Array(unreadable))
        }
    }

    mutating func claim(_ copy: ShardCopyID) {
        claims[copy, default: 0] += 1
        claimCount += 1
        copies.setLastClaim(claimCount, on: copy)
    }

    /// - Returns: How many claims are left.
    @discardableResult
    mutating func unclaim(_ copy: ShardCopyID) -> Int {
        let left = (claims[copy] ?? 1) - 1
        claims[copy] = left > 0 ? left : nil
        // A dictionary keeps its capacity, which is large after an upload of many shards.
        if claims.isEmpty { claims = [:] }
        return left
    }

    /// The file of a copy was replaced by a good one of the same content.
    mutating func replaced(_ serial: UInt32) {
        damaged.remove(serial)
        if condemned.remove(serial) != nil { replacedWhileCondemned.insert(serial) }
        unusable.remove(serial)
        close(serial)
    }

    /// Whoever reads the copy next opens its file again.
    mutating func close(_ serial: UInt32) {
        if let file = open.removeValue(forKey: serial) { closed.append(file) }
        recency.removeAll { $0 == serial }
    }

    /// Brings back a copy whose file could not be removed; its blocks stay hidden.
    mutating func remember(_ forgotten: ForgottenCopy) {
        insert(forgotten.copy, serial: forgotten.serial, lastClaim: forgotten.lastClaim)
    }

    /// Takes a copy out of everything that leads to it; its file is still there.
    mutating func forget(_ copy: ShardCopyID) -> ForgottenCopy? {
        guard let serial = copies[copy] else { return nil }
        let lastClaim = copies.lastClaim(on: copy)
        copies.remove(serial)
        unreadable.remove(serial)
        hidden[serial] = nil
        readable.remove(serial)
        unusable.remove(serial)
        damaged.remove(serial)
        condemned.remove(serial)
        replacedWhileCondemned.remove(serial)
        if lastHit == serial { lastHit = nil }
        defer { close(serial) }
        return ForgottenCopy(copy: copy, serial: serial, open: open[serial], lastClaim: lastClaim)
    }
}

/// A copy whose file is about to be removed.
struct ForgottenCopy {
    let copy: ShardCopyID
    let serial: UInt32
    /// Its file, when that is open.
    let open: ShardFile?
    /// Number of the last claim on it.
    let lastClaim: UInt64
}

/// Copies that are to go: those of a shard that are older than a generation.
struct ShardRemoval: Hashable {
    let shard: CID
    let generation: Int
}

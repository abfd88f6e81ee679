import ShardPlanner
import Synchronization

/// Disk space that shards take here until other peers have them. The state counts it on those peers only.
package final class Spool: Sendable {
    /// A shard in staging.
    package struct Name: Hashable {
        var upload: UploadID
        var number: Int
    }

    /// The length to which a shard's file is about to grow.
    package struct Request: Equatable, Sendable {
        let neededByteCount: Int
        /// What the shard has reserved on its holders. It may never get that long.
        let wantedByteCount: Int
        /// The shard can end instead, and so leave space for other uploads.
        let isOptional: Bool
    }

    /// With less space, a data directory accepts no uploads.
    package static let smallestByteCount = 4 << 20
    /// A shard that can end early does so when the spool could not hold this many of its size.
    package static let shardCount = 3

    /// The time that a refused upload gets to abort and delete its file.
    static let releaseTime = Duration.seconds(2)

    /// What the file of a shard may grow to.
    private let promised = Mutex<[Name: Int]>([:])
    /// The latest refusal that will free space.
    private let lastRefusal = Mutex<(upload: UploadID, time: ContinuousClock.Instant)?>(nil)

    /// Bytes that the files may still take.
    ///
    /// - Parameter written: What files in staging have taken so far.
    func waitingByteCount(beside written: [Name: Int]) -> Int {
        promised.withLock { Self.waitingByteCount($0, written) }
    }

    private static func waitingByteCount(_ promised: [Name: Int], _ written: [Name: Int]) -> Int {
        promised.reduce(0) { sum, shard in
            sum + max(0, shard.value - written[shard.key, default: 0])
        }
    }

    /// Promises a shard what it needs, and more if that takes little of the space.
    ///
    /// - Parameter freeByteCount: What all files may still take.
    /// - Returns: The length that the file may reach.
    func raise(
        _ name: Name, for request: Request, beside written: [Name: Int], within freeByteCount: Int
    ) throws(SpoolFull) -> Int {
        let needed = request.neededByteCount
        // One at a time: two that each fit need not fit together.
        return try promised.withLock { promised throws(SpoolFull) in
            // A resumed upload repeats its request.
            if let held = promised[name], held >= needed { return held }
            let others = Self.waitingByteCount(promised.filter { $0.key != name }, written)
            let available = freeByteCount - others + written[name, default: 0]
            let limit = request.isOptional ? available / Self.shardCount : available
            guard needed <= limit else {
                throw SpoolFull(neededByteCount: needed, freeByteCount: limit)
            }
            let granted = min(
                max(needed, request.wantedByteCount), limit, needed + available / ShardRoom.divisor)
            promised[name] = granted
            return granted
        }
    }

    /// Decides whether a shard that lacks space is refused now, or requests it again.
    ///
    /// Growing shards run out of space together. Refusing one at a time lets the others use its space.
    func refuses(_ name: Name, at now: ContinuousClock.Instant) -> Bool {
        let holdsSpace = promised.withLock { $0[name] != nil }
        return lastRefusal.withLock { last in
            if last?.upload == name.upload { return true }
            if let last, now < last.time + Self.releaseTime { return false }
            if holdsSpace { last = (name.upload, now) }
            return true
        }
    }

    /// The file is complete, and this long.
    func lower(_ name: Name, to byteCount: Int) {
        promised.withLock { promised in
            promised[name] = promised[name].map { min($0, byteCount) }
        }
    }

    var names: [Name] { promised.withLock { Array($0.keys) } }

    func remove(_ names: [Name]) {
        promised.withLock { for name in names { $0[name] = nil } }
    }
}

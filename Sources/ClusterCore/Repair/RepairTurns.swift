import Multiformats

/// Which shards a peer sees to in the place of others. The first holder of a shard may get nowhere for reasons of its
/// own, such as a network in which it reaches nobody; the shard must not wait for it.
package struct RepairTurns: Sendable {
    /// By a clock that starts anywhere.
    private var since: [CID: Duration] = [:]

    package init() {}

    /// - Parameters:
    ///   - left: Shards that others are to see to now, and how many of them come before this peer.
    ///   - turn: Time that each of them has.
    /// - Returns: Those whose others have all had their time.
    package mutating func overdue(
        _ left: [CID: Int], at now: Duration, turn: Duration
    ) -> Set<CID> {
        since = left.reduce(into: [:]) { $0[$1.key] = since[$1.key] ?? now }
        return Set(left.filter { now - since[$0.key, default: now] >= turn * $0.value }.keys)
    }
}

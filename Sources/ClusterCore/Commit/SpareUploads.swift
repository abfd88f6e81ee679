import Multiformats
import Pinset
import ShardPlanner

/// Decides which writes of a peer use a spare upload or open one, and when those expire (RFC 0031).
///
/// The driver registers the successor of each plan as a live upload, and unregisters it when it
/// expires. The reconciler aborts an open one that is not registered, as after a restart.
package struct SpareUploads: Sendable {
    private struct Entry: Sendable {
        let id: UploadID
        /// The upload whose last command opens it.
        let predecessor: UploadID
        /// Its placement is outdated once these change.
        let holders: [PeerID]
        var idleSince: Duration
    }

    /// Of an unused spare upload. A write that follows no other within this time opens none.
    package static let lifetime = Duration.seconds(2)
    /// A larger write hardly notices the command that opens it, and should be listed while it runs.
    private static let writeByteLimit = 16 << 20
    private static let growthByteLimit = 2 << 20
    /// A reservation is not used for a write that is smaller by more than this factor.
    private static let oversizeLimit = 16

    private var entries: [Entry] = []
    private var lastWrite: Duration?

    package init() {}

    package var isEmpty: Bool { entries.isEmpty }

    /// Adapts the plan of a write. One that gets a spare upload must store at least one block.
    ///
    /// - Parameters:
    ///   - successor: An unused ID.
    ///   - now: Of a monotonic clock.
    package mutating func adapt(
        _ given: CommitMachine.Plan, successor: UploadID, in state: PinsetState, at now: Duration
    ) -> CommitMachine.Plan {
        var plan = given
        plan.reservesOnOpening = true
        // Concurrent writes stay within a quota because each sees the reservations of the others.
        guard plan.quotaByteCount == nil, plan.options.mayUseSpare,
            let expected = plan.options.expectedByteCount, expected <= Self.writeByteLimit
        else { return plan }
        let (policy, holders) = (plan.options.policy, state.reliableHolders)
        let needed = expected + CommitMachine.marginByteCount
        if let spare = take(for: plan.options, fileByteCount: needed, on: holders, in: state) {
            (plan.upload, plan.isSpare) = (spare, true)
        }
        defer { lastWrite = now }
        guard plan.isSpare || lastWrite.map({ now - $0 < Self.lifetime }) == true else {
            return plan
        }
        let fileByteCount = needed + min(needed, Self.growthByteLimit)
        plan.successor = SpareUpload(
            id: successor, byteCount: policy.reservedByteCount(forShard: fileByteCount))
        entries.append(
            Entry(id: successor, predecessor: plan.upload, holders: holders, idleSince: now))
        return plan
    }

    /// Removes and returns the spare uploads that have expired, whether or not they were opened.
    ///
    /// - Parameter isLive: Whether a write is still in progress.
    package mutating func expire(at now: Duration, isLive: (UploadID) -> Bool) -> [UploadID] {
        for index in entries.indices where isLive(entries[index].predecessor) {
            entries[index].idleSince = now
        }
        let expired = entries.filter { now - $0.idleSince >= Self.lifetime }.map(\.id)
        entries.removeAll { expired.contains($0.id) }
        return expired
    }

    /// Takes the smallest one that fits, and of those the newest, so that a surplus expires.
    private mutating func take(
        for options: UploadOptions, fileByteCount: Int, on holders: [PeerID], in state: PinsetState
    ) -> UploadID? {
        let needed = options.policy.reservedByteCount(forShard: fileByteCount)
        var best: (index: Int, byteCount: Int)?
        for (index, entry) in entries.enumerated() {
            guard let byteCount = state.reservation(entry.id, number: 0)?.byteCount,
                byteCount >= needed, byteCount <= best?.byteCount ?? needed * Self.oversizeLimit,
                let spare = state.upload(entry.id), options.mayAdopt(spare.options),
                entry.holders == holders
            else { continue }
            best = (index, byteCount)
        }
        guard let best else { return nil }
        return entries.remove(at: best.index).id
    }
}

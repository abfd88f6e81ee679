import Multiformats
import Pinset
import ShardPlanner

/// Decides when the background job looks for small shards to join or for shards to convert,
/// and in which layers (RFC 0025).
///
/// A join competes with clients for the disks, so it waits until they have stopped writing.
package struct JoinSchedule: Sendable {
    /// The calls of `tick` in one housekeeping interval.
    package static let ticksPerInterval = 3
    /// A cluster that is never idle joins its shards this often.
    private static let longestWaitTickCount = 40 * ticksPerInterval

    private let coordinator: PeerID
    /// The layers whose shards have changed; `nil` if some changes were missed.
    private var changed: Set<UploadID>?
    private var postponed: Set<UploadID> = []
    private var idleTickCount = 0
    private var tickCount = 0

    package init(coordinator: PeerID) { self.coordinator = coordinator }

    /// - Parameter changes: `nil` if some were missed.
    package mutating func note(_ changes: ChangeSet?, in state: PinsetState) {
        if changes?.shards.isEmpty != true { idleTickCount = 0 }
        guard let changes, CompactionMachine.isResponsible(coordinator, in: state) else {
            changed = nil
            return
        }
        let users = Set(changes.shards.compactMap(state.shard).flatMap { $0.uses.map(\.upload) })
        changed?.formUnion(users.filter { state.layer($0)?.shardCount ?? 0 > 1 })
        changed?.formUnion(changes.layouts.flatMap(state.layersToConvert(ofLayout:)))
    }

    /// Retries layers after the longest wait, unless their shards change earlier.
    package mutating func postpone(_ layers: Set<UploadID>) { postponed.formUnion(layers) }

    /// - Returns: The layers and flat layouts to examine now.
    package mutating func tick(in state: PinsetState) -> [UploadID] {
        idleTickCount += 1
        tickCount += 1
        let isOverdue = tickCount.isMultiple(of: Self.longestWaitTickCount)
        guard isOverdue || idleTickCount > Self.ticksPerInterval,
            CompactionMachine.isResponsible(coordinator, in: state)
        else {
            return []
        }
        var due = changed ?? Set(state.allLayers + state.allRoots.flatMap(\.layouts).map(\.upload))
        if isOverdue { due.formUnion(exchange(&postponed, with: [])) }
        changed = []
        return due.sorted()
    }
}

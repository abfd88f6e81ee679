import Multiformats
import Pinset
import ShardPlanner

/// Decides which stacks to switch to layers without their unreadable shards (RFC 0025).
///
/// A stack is switched only if it needs none of them, because it is unavailable otherwise anyway.
/// A pass calls `beginPass`, and then `next` until that returns `nil`.
package struct LostShardMachine: Sendable {
    /// A stack whose need for the unreadable shards is unknown.
    package struct Candidate: Equatable, Sendable {
        package let stack: LayerHolder
        /// Its layers that have a readable shard. The index of another may be lost too.
        package let readableLayers: [UploadID]
    }

    package enum Step: Equatable, Sendable {
        /// Looks for a readable copy of every block. Each is answered by `record` or `postpone`.
        case examine([Candidate], unreadable: Set<CID>)
        /// Stages the rewrites, and switches them together if `maySwitch`. A failure is answered by
        /// `postpone`.
        case replace([LayerRewrite], stacks: [LayerHolder])
    }

    /// It holds until the stack's layers or their unreadable shards change.
    private struct Verdict: Sendable {
        let layers: [UploadID]
        let isComplete: Bool
    }

    private static let longestDelayPassCount = 256

    private let coordinator: PeerID
    /// By layer.
    private var unreadable: [UploadID: Set<CID>] = [:]
    private var verdicts: [UploadID: Verdict] = [:]
    private var retries: [UploadID: (pass: Int, delay: Int)] = [:]
    private var pass = 0

    package init(coordinator: PeerID) { self.coordinator = coordinator }

    /// Stacks that wait for a retry or for their switch.
    package var backlog: Int {
        Set(verdicts.filter(\.value.isComplete).keys).union(retries.keys).count
    }

    var hasUnreadableShards: Bool { !unreadable.isEmpty }

    package mutating func beginPass() { pass += 1 }

    package mutating func next(in state: PinsetState) -> Step? {
        let stacks = refresh(in: state).filter { retries[$0.id]?.pass ?? 0 <= pass }
        let unknown = stacks.filter { verdicts[$0.id] == nil }
        guard unknown.isEmpty else { return examination(of: unknown, in: state) }
        let complete = stacks.filter { verdicts[$0.id]?.isComplete == true && !state.isBase($0.id) }
        // The switch of a flat layout also changes the stacks that list it.
        guard let first = complete.first(where: \.isFlat) ?? complete.first else { return nil }
        let damaged = damagedLayers(of: first)
        let group = first.isFlat ? [first] : complete.filter { damagedLayers(of: $0) == damaged }
        let rewrites = damaged.compactMap {
            LayerRewrite(trimming: $0, of: group.map(\.id), by: coordinator, in: state)
        }
        return rewrites.isEmpty ? nil : .replace(rewrites, stacks: group)
    }

    /// - Parameter isComplete: Whether every block of the stack has a readable copy.
    package mutating func record(_ stack: LayerHolder, isComplete: Bool) {
        verdicts[stack.id] = Verdict(layers: stack.layers, isComplete: isComplete)
        retries[stack.id] = nil
    }

    package mutating func postpone(_ stacks: [LayerHolder]) {
        for stack in stacks {
            let delay = min(2 * (retries[stack.id]?.delay ?? 0) + 1, Self.longestDelayPassCount)
            retries[stack.id] = (pass + delay, delay)
        }
    }

    /// Whether the copies that the examination found are still readable.
    package mutating func maySwitch(_ stacks: [LayerHolder], in state: PinsetState) -> Bool {
        _ = refresh(in: state)
        return stacks.allSatisfy { verdicts[$0.id]?.isComplete == true }
    }

    /// Discards outdated verdicts, and returns the stacks that have an unreadable shard.
    private mutating func refresh(in state: PinsetState) -> [LayerHolder] {
        let previous = unreadable
        unreadable = [:]
        if CompactionMachine.isResponsible(coordinator, in: state) {
            for layer in state.layersWithUnreadableShards
            where state.isInStack(layer) || state.trimmableHolder(layer) != nil {
                let shards = state.unreadableShards(ofLayer: layer)
                if !shards.isEmpty { unreadable[layer] = shards }
            }
        }
        let changed = Set(previous.keys).union(unreadable.keys).filter {
            previous[$0] != unreadable[$0]
        }
        let ids = Set(unreadable.keys.flatMap { state.holders(ofLayer: $0) })
        retries = retries.filter { ids.contains($0.key) }
        verdicts = verdicts.filter { id, verdict in
            ids.contains(id) && verdict.layers == state.layers(of: id)
                && changed.isDisjoint(with: verdict.layers)
        }
        return ids.sorted().compactMap(state.trimmableHolder)
    }

    private func examination(of stacks: [LayerHolder], in state: PinsetState) -> Step {
        let candidates = stacks.map { stack in
            let readable = stack.layers.filter {
                unreadable[$0]?.count ?? 0 < state.layer($0)?.shardCount ?? 0
            }
            return Candidate(stack: stack, readableLayers: readable)
        }
        return .examine(candidates, unreadable: Set(unreadable.values.joined()))
    }

    private func damagedLayers(of stack: LayerHolder) -> [UploadID] {
        stack.layers.filter { unreadable[$0] != nil }
    }
}

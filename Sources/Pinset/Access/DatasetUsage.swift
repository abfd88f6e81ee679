import Multiformats
import ShardPlanner

/// Divides what a dataset counts against its owner's quota among the things that keep it.
///
/// A shard counts for the first of the parts that has it. The survey takes several reads of the
/// state, so that the log never waits long.
package struct DatasetUsage: Sendable {
    package enum Part: Sendable { case newest, older, drafts, removed }

    /// Layers and shards that one read visits, roughly.
    private static let stepCost = 20_000

    package private(set) var byteCounts: [Part: Int] = [:]
    /// The last one is next.
    private var pending: [(part: Part, holder: Holder)] = []
    private var counted: Set<UploadID> = []

    private enum Holder: Sendable {
        case version(ClaimID)
        case write(UploadID)
    }

    package init(of id: DatasetID, in state: PinsetState) {
        func versions(_ keys: SortedSet<ClaimKey>?) -> [Holder] {
            keys?.map { .version($0.id) } ?? []
        }
        let live = versions(state.catalog.liveVersions[id])
        pending += live.prefix(1).map { (.newest, $0) }
        pending += live.dropFirst().map { (.older, $0) }
        pending += state.drafts(of: id).flatMap(\.writes).map { (.drafts, .write($0.id)) }
        pending += versions(state.catalog.removedVersions[id]).map { (.removed, $0) }
        pending.reverse()
    }

    package var isComplete: Bool { pending.isEmpty }

    package mutating func advance(in state: PinsetState) {
        var cost = 0
        while cost < Self.stepCost, let (part, holder) = pending.popLast() {
            switch holder {
            case .write(let id): add(count(id, as: part, in: state, cost: &cost), to: part)
            case .version(let id):
                guard let claim = state.claim(id) else { continue }
                count(claim, as: part, in: state, cost: &cost)
            }
        }
    }

    private mutating func count(
        _ claim: Claim, as part: Part, in state: PinsetState, cost: inout Int
    ) {
        guard let layout = state.record(of: claim)?.layout else { return }
        var charge = count(layout.upload, as: part, in: state, cost: &cost)
        // Its shards and indexes can also have blocks that only earlier versions needed.
        if part == .newest, let live = layout.liveByteCount, layout.payloadByteCount > live {
            let dead = Int128(layout.payloadByteCount - live)
            for figure in [\Charge.blockByteCount, \Charge.overheadByteCount] {
                let share = Int(
                    Int128(charge[keyPath: figure]) * dead / Int128(layout.payloadByteCount))
                byteCounts[.older, default: 0].addClamping(share)
                charge[keyPath: figure] -= share
            }
        }
        for (stack, _) in claim.attributeTrees {
            charge = charge + count(stack, as: part, in: state, cost: &cost)
        }
        add(claim.isLive ? charge + Charge(recordOf: claim) : charge, to: part)
    }

    private mutating func count(
        _ holder: UploadID, as part: Part, in state: PinsetState, cost: inout Int
    ) -> Charge {
        var charge = Charge()
        for layer in state.layers(of: holder) {
            cost += 1
            guard !counted.contains(layer) else { continue }
            // Only the layers after the first can have a shard that is counted already.
            let samples =
                counted.isEmpty
                ? state.samples(ofUpload: layer)
                : state.shards(ofUpload: layer).map { ShardSample($0) }
            cost += samples.count
            for sample in samples where counts(sample.shard, as: part, in: state) {
                charge = charge + Charge(sample)
            }
            if part != .removed { charge.overheadByteCount += state.overhead(ofLayout: layer) }
            counted.insert(layer)
        }
        return charge
    }

    private func counts(_ shard: ShardRecord, as part: Part, in state: PinsetState) -> Bool {
        guard !shard.uses.contains(where: { counted.contains($0.upload) }) else { return false }
        return part != .removed || state.placements.placement(of: shard)?.isPinned != true
    }

    private mutating func add(_ charge: Charge, to part: Part) {
        byteCounts[part, default: 0].addClamping(charge.blockByteCount)
        byteCounts[part, default: 0].addClamping(charge.overheadByteCount)
    }
}

extension Charge {
    fileprivate init(_ sample: ShardSample) {
        self.init(
            shardCount: sample.count, payloadByteCount: sample.storedByteCount,
            fileByteCount: sample.fileByteCount)
    }
}

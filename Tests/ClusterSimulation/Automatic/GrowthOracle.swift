import Multiformats
import Pinset
import ShardPlanner

/// Checks how stored shards follow an automatic policy: within the space limit, without delaying a
/// write, and never back to a form that they had.
final class GrowthOracle {
    private struct History {
        /// Oldest first; `nil` stands for replicas.
        var forms: [ErasureScheme?] = []
        /// It has had two replicas or a code.
        var wasProtected = false
    }

    private static let limitPercent = 80

    private unowned let world: World
    private var histories: [CID: History] = [:]

    init(in world: World) { self.world = world }

    private var truth: PinsetState { world.truth }

    func check(after command: Command, changing files: Set<CID>) {
        if case .beginRepair(let id, let request) = command { checkLimit(of: request, as: id) }
        // A client that stores the same content again brings its own form, which is no conversion.
        if let seal = command.seal, truth.upload(seal.place.upload)?.options.purpose == .content {
            histories[seal.shard]?.forms = []
        }
        for cid in files.sorted() {
            guard let shard = truth.shard(cid), shard.fragmentOf == nil else {
                histories[cid] = nil
                continue
            }
            noteForms(of: shard)
        }
    }

    /// Only a shard that cannot be read at all may delay a write that shares it.
    func checkMayWait(for shards: [ShardRecord], in state: PinsetState) {
        if shards.allSatisfy({ state.strength(of: $0) > 0 }) {
            world.report("a write waits for the growth of stored shards")
        }
    }

    /// Describes the stored shards that are yet to follow, unless space is lacking and reported.
    func findUnrest() -> [String] {
        let layout = Layout(truth)
        let layouts = truth.allRoots.map(\.upload) + truth.allDrafts.flatMap(\.writes).map(\.id)
        return layouts.flatMap { truth.shards(ofUpload: $0) }.compactMap { shard in
            let form = layout.successor(of: Layout.Form(shard.redundancy))
            let forms = world.forms(of: shard)
            guard world.strength(of: shard) > 0,
                let failure = Promised(form, on: layout).fatalFailure(of: forms)
            else { return nil }
            let problem = "shard \(shard.description.cid) does not survive \(failure)"
            let size = shard.description.fileByteCount
            if truth.holders.allSatisfy({ isWithinLimit($0, adding: size) }) {
                return "\(problem), among \(layout)"
            }
            world.count(.postponedGrowth)
            let isSilent = isUnprotected(shard) && truth.growthShortfall == nil
            return isSilent ? "\(problem), and no missing space is reported" : nil
        }
    }

    private func checkLimit(of request: RepairRequest, as id: UploadID) {
        guard let shard = truth.shard(request.shard), isGrowth(request.kind, of: shard) else {
            return
        }
        world.count(.grownShard)
        let targets = (truth.reservation(id, number: 0)?.peers ?? []).compactMap(truth.peer)
        for target in targets where !isWithinLimit(target, adding: 0) {
            world.report("growth fills \(target.name) beyond \(Self.limitPercent) %")
        }
    }

    /// The replacement of a lost or draining file is no growth.
    private func isGrowth(_ kind: RepairRequest.Kind, of shard: ShardRecord) -> Bool {
        switch kind {
        case .encode(let scheme, _): !shard.codings.contains { $0.scheme == scheme }
        case .move: false
        // The replica through which one code becomes another.
        case .copy where shard.copies.isEmpty && shard.fragmentOf == nil:
            shard.redundancy.scheme.map { !shard.codings.map(\.scheme).contains($0) } ?? false
        case .copy:
            isUnprotected(shard) && shard.redundancy.maximumFactor > 1
                && shard.copies.compactMap { truth.peer($0.peer) }
                    .allSatisfy { $0.status == .up && !$0.isDraining }
        }
    }

    /// Whether it is data that has only ever had one replica.
    private func isUnprotected(_ shard: ShardRecord) -> Bool {
        let cid = shard.description.cid
        return histories[cid]?.wasProtected == false && truth.kind(ofShard: cid) != .index
    }

    private func isWithinLimit(_ holder: PeerRecord, adding byteCount: Int) -> Bool {
        100 * (holder.usedByteCount + holder.reservedByteCount + byteCount)
            <= Self.limitPercent * holder.capacityByteCount
    }

    /// A change of the code passes through a replica, so only a shard's sole form counts.
    private func noteForms(of shard: ShardRecord) {
        let cid = shard.description.cid
        var history = histories[cid] ?? History()
        let forms: [ErasureScheme?] =
            shard.codings.map(\.scheme) + (shard.copies.isEmpty ? [] : [nil])
        if forms.count == 1, history.forms.last != .some(forms[0]) {
            if history.forms.contains(forms[0]) {
                world.report("shard \(cid) was converted back to a form that it had before")
            }
            history.forms.append(forms[0])
        }
        if shard.copies.count > 1 || !shard.codings.isEmpty { history.wasProtected = true }
        histories[cid] = history
    }
}

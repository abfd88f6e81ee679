import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Checks a queued job against the current state: earlier jobs may have used up the space, and
/// another peer may have done the work.
extension RepairJob {
    /// The reservation that a job needs; `nil` if it adds no file or is obsolete.
    func request(_ view: PeerView, in state: PinsetState) -> RepairRequest? {
        guard let cid = shard, let record = state.shard(cid) else { return nil }
        func make(_ kind: RepairRequest.Kind, on targets: [PeerID]) -> RepairRequest? {
            if targets.isEmpty { return nil }
            return RepairRequest(
                shard: cid, kind: kind, targets: targets, coordinator: view.local,
                cause: cause(for: record, view, in: state))
        }
        let isHolder = record.hasGoodCopy(on: view.local)
        switch self {
        case .replicate where isHolder:
            let targets = state.peersForMissingCopy(
                of: cid, lost: view.lost, avoiding: view.avoided)
            return make(.copy, on: targets)
        case .rebuild where state.crowdsOutUploads(record, on: view.local): return nil
        case .rebuild:
            return state.lacksGoodCopy(cid, lost: view.lost) ? make(.copy, on: [view.local]) : nil
        case .decode where !record.isConverting || record.codings.isEmpty: return nil
        case .adopt, .salvage, .decode: return isHolder ? nil : make(.copy, on: [view.local])
        case .move(let move) where isHolder && state.allows(move):
            return make(.move, on: [move.to])
        case .relocate(let relocation) where isHolder: return make(.move, on: [relocation.to])
        case .encode(_, let scheme, let targets)
        where isHolder && record.redundancy.scheme == scheme:
            let byteCount = scheme.largestFragmentByteCount(
                shardByteCount: record.description.fileByteCount)
            return make(
                .encode(scheme, fragmentByteCount: byteCount),
                on: view.preferred(among: targets, domainCount: scheme.fragmentCount, in: state))
        default: return nil
        }
    }

    private func cause(for file: ShardRecord, _ view: PeerView, in state: PinsetState)
        -> PlacementCause
    {
        switch self {
        case .move(let move): PlacementCause(.rebalance, from: move.from)
        case .relocate(let relocation): relocation.cause
        case .encode, .decode: PlacementCause(.conversion)
        default: state.causeOfRepair(of: file, lost: view.lost)
        }
    }

    /// The checks that must pass, then the command that drops files; empty if the job drops none
    /// or is obsolete.
    func removal(_ view: PeerView, in state: PinsetState) -> [RepairWorkflow.Action] {
        let command: Command
        switch self {
        case .dropDamaged(let copy):
            command = .dropDamaged(copy.peer, shard: copy.shard, generation: copy.generation)
        case .dropSurplus(let copy):
            command = .dropSurplus(copy.peer, shard: copy.shard, generation: copy.generation)
        case .retire(let cid, nil): command = .retireForms(cid, keeping: nil)
        case .retire(let cid, let code?):
            let sources = view.sources(of: cid, in: state).first { $0.code == code }
            guard let sources, let sets = sources.coveringSets else { return [] }
            var actions: [RepairWorkflow.Action] = sets.map { .verify($0) }
            actions.append(.perform(.retireForms(cid, keeping: code)))
            actions.append(.pace(byteCount: sets.count * sources.shard.fileByteCount))
            return actions
        default: return []
        }
        guard let cid = shard, let own = view.intactCopy(of: cid, in: state) else { return [] }
        return [.inspect(own), .perform(command)]
    }
}

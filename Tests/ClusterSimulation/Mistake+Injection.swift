import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Alters what passes between a production workflow and its adapter.
extension Mistake {
    /// The mode in which it is searched for.
    var mode: Scenario.Mode {
        switch self {
        case .staysAtVersion9, .neverAdapts, .acceptsWeakerPlacement, .outageStopsWrites: .automatic
        default: .explicit
        }
    }

    /// Whether a scenario reaches the faulty code. The search skips the others.
    func isExposed(by scenario: Scenario) -> Bool {
        switch self {
        case .neverRebuilds, .retiresUnverified, .trustsSwappedFragments:
            return scenario.disksRot && scenario.redundancies.contains(where: { $0.scheme != nil })
        case .repairIgnoresHosts: return scenario.hostCount < scenario.peerCount
        case .repairCrowdsHosts: return scenario.failureDomain == .disk
        case .reopensWithoutSweep: return scenario.usesDisks && scenario.disksRot
        case .removesOtherClaims: return scenario.sharesRoots
        case .neverScrubs, .dropsUnverified: return scenario.disksRot
        case .omitsReusedShard, .neverCompacts, .compactionOmitsShard, .compactionKeepsIndex:
            return scenario.usesBases
        case .compactionWalksOneStack, .mergeOmitsIndex, .removesNeededShard:
            return scenario.usesLayers
        case .writesWithoutPosition, .rejectsWithoutCatchUp, .draftMergeOmitsFile,
            .commitOmitsWrite, .editSkipsStrengthening:
            return scenario.usesDrafts
        case .mergesWithoutGuard, .keepsNewestCopy:
            return scenario.usesDrafts && scenario.failureDomain == .disk
        case .removesWithoutQuorum, .leavesAtOnce, .neverHandsOver, .votesAfterLoss,
            .believesOldLists, .keepsFormerMember:
            return scenario.hasOperator
        case .staysAtVersion9: return scenario.growth?.startsAtVersion9 == false
        case .acceptsWeakerPlacement:
            return scenario.peerCount > 1
                && scenario.growth?.servers.first?.diskTimes.count ?? 0 > 1
        default: return true
        }
    }

    func alter(_ command: Command, in state: PinsetState) -> Command {
        guard self == .removesOtherClaims,
            case .catalog(.removeClaims(let ids, let end, let kept)) = command
        else { return command }
        let others = ids.compactMap(state.claim).flatMap { state.claims(on: $0.root) }
        return .catalog(.removeClaims(ids + others.map(\.id), until: end, keeping: kept))
    }

    func alter(_ event: CommitMachine.Event) -> CommitMachine.Event {
        guard self == .omitsReusedShard, case .reuse(let shards) = event else {
            return event
        }
        return .reuse(Array(shards.dropLast()))
    }

    func alter(_ actions: [CommitMachine.Action]) -> [CommitMachine.Action] {
        var actions = actions
        if self == .commitsBeforeRecord, case .writeRootRecord = actions.first {
            actions.swapAt(0, 1)
        }
        if self == .skipsFence, case .perform(.lease(.open(let id, let options, _))) = actions.last,
            !options.sources.isEmpty
        {
            actions[actions.count - 1] = .perform(.openUpload(id, options))
        }
        return actions.filter { action in
            switch (self, action) {
            case (.skipsReservation, .perform(.reserveShard(_, 1, _))),
                (.writesBeyondReservation, .perform(.extendReservation)),
                (.answersBeforeCommit, .settle(.commitUpload)):
                false
            default: true
            }
        }
    }

    func alter(
        _ actions: [ReconcileWorkflow.Action], after event: ReconcileWorkflow.Event, reads: Set<CID>
    ) -> [ReconcileWorkflow.Action] {
        if self == .releasesListedCopies, case .released(let copy, let claim, _) = event {
            return [.remove(copy, lastClaim: claim)]
        }
        return actions.compactMap { action -> ReconcileWorkflow.Action? in
            switch (self, action) {
            case (.forgetsDrops, .drop), (.keepsUnlistedCopies, .remove),
                (.neverPublishes, .publish), (.neverPublishes, .publishAll),
                (.leavesOrphans, .propose(.abortUpload)):
                return nil
            case (.confirmsBeforeRemoval, .drop(let drop, _)): return .confirm(drop)
            case (.dropsDuringReads, .drop(let drop, _)): return .drop(drop, ignoringReadsOf: reads)
            default: return action
            }
        }
    }

    /// The event that replaces performing an action, if any.
    func response(to action: RepairWorkflow.Action) -> RepairWorkflow.Event? {
        switch (self, action) {
        case (.neverRepairs, .send), (.neverRebuilds, .rebuild):
            return .failed(TransferFailure(explanation))
        case (.dropsUnverified, .inspect): return .verified(isIntact: true)
        case (.retiresUnverified, .verify): return .done
        default: return nil
        }
    }

    func alter(_ action: DraftWriteMachine.Action) -> DraftWriteMachine.Action {
        switch (self, action) {
        case (.writesWithoutPosition, .propose(.catalog(.writeDraft(let commit, _)))):
            .propose(.catalog(.writeDraft(commit, after: nil)))
        case (.rejectsWithoutCatchUp, .catchUp): .respond
        default: action
        }
    }

    func alter(_ completion: FinalSeal.Completion) -> FinalSeal.Completion {
        guard self == .writesWithoutPosition, case .write(let commit, _) = completion else {
            return completion
        }
        return .write(commit, after: nil)
    }

    func alter(_ action: CompactionMachine.Action) -> CompactionMachine.Action {
        guard self == .compactionOmitsShard,
            case .stage(let layout, let options, let shards) = action
        else { return action }
        return .stage(layout, options, shards: Array(shards.dropLast()))
    }

    func alter(_ event: CompactionMachine.Event) -> CompactionMachine.Event {
        guard self == .neverCompacts, case .measured(let usages) = event else { return event }
        let full = CompactionMachine.Usage(liveByteCount: Dataset.shardLimitByteCount)
        return .measured(usages.map { _ in full })
    }
}

import Multiformats
import ShardPlanner

/// The replicated state as a value: one command in, the answer and the work it causes out.
///
/// Equal states and equal commands give equal states on every peer. Dictionaries serve look-ups
/// only; wherever order shows, keys are sorted. A state is a few large dictionaries, so its owner
/// applies commands to the one copy it has and answers queries from it: a second copy kept across
/// an `apply` makes that `apply` copy them.
package struct PinsetState: Sendable {
    /// The format of snapshot files. The format of their rows is `clusterVersion`.
    package static let formatVersion: UInt64 = 1

    /// The last command applied.
    package internal(set) var appliedIndex = LogIndex.beforeFirst
    /// The latest time a proposer wrote into the log.
    package internal(set) var logTime = LogTime.zero
    /// The formats and rules in force; never decreases.
    package internal(set) var clusterVersion = ClusterVersion.first
    /// The placement rules in force.
    package var rulesVersion: Int {
        if ranking == .tolerance, failureDomain == .disk {
            return AllocationRules.sharingHostsByTolerance
        }
        if rules.placesByShares {
            return failureDomain == .disk
                ? AllocationRules.sharingHostsWithShares : AllocationRules.withShares
        }
        if failureDomain == .disk { return AllocationRules.sharingHosts }
        return rules.hasPlacementRule ? AllocationRules.hostsFirst : AllocationRules.first
    }
    package internal(set) var modes: Set<ClusterMode> = []

    // Only these types change rows. Their files give the state read-only views of them, and
    // ARCHITECTURE.md lists the folders that may change each.
    var holderTable = HolderTable()
    var uploadTable = UploadTable()
    var layerTable = LayerTable()
    var placedShards = PlacedShards()
    var rootTable = RootTable()
    var dropTable = DropTable()
    var accessTable = AccessTable()
    var catalog = Catalog()
    var imports = ImportTable()
    var requests: RequestMemory
    var recoveries = RecoveryHistory()
    /// The last command that committed or discarded a write to each dataset.
    var draftEnds: [DatasetID: LogIndex] = [:]

    // Derived from the rest, never saved.

    /// Of the holders that are not draining.
    package internal(set) var spread = Spread(countsPeers: false, ranking: .crowding)
    var pinOverheads = PinOverheads()
    /// Layouts of pinned roots that need an index and have none.
    var unindexedLayouts = SortedSet<UploadID>()

    /// What the last command has caused. The owner saves them with `drainChanges`.
    package internal(set) var auditEntries: [AuditEntry] = []
    var erasures = Erasures()
    var recentFacts = RecentFacts()
    var dirty = DirtyRows()
    var effects = PendingEffects()
    /// The shard references that the current command may still release.
    var releaseBudget = Int.max
    var releases = ReleaseLedger()

    /// An empty state.
    ///
    /// - Parameters:
    ///   - rememberedRequestLimit: How many outcomes are kept for retries, at least 1. It is part of the
    ///     state and must be the same on all peers.
    ///   - lastGeneration: Number of the last drop there was; more than 0 where copies are known from
    ///     before.
    package init(rememberedRequestLimit: Int = 65_536, lastGeneration: Int = 0) {
        precondition(rememberedRequestLimit >= 1, "a retry needs its outcome")
        requests = RequestMemory(limit: rememberedRequestLimit)
        dropTable.raiseGeneration(to: lastGeneration)
        dirty.header = true
    }

    /// Applies one command.
    ///
    /// A request that was applied before gets its first answer again and changes nothing; so does
    /// a log index that is not above the last one. A refused command changes nothing but the
    /// applied index, the log time and the memory of requests.
    ///
    /// - Parameter logTime: The proposer's clock as recorded in the log.
    package mutating func apply(
        _ proposed: Command, requestID: RequestID, logTime proposedTime: LogTime, logIndex: LogIndex
    ) -> (Outcome, [Effect]) {
        auditEntries = []
        releases = ReleaseLedger(for: proposed)
        guard logIndex > appliedIndex else {
            let known = requests.outcome(of: requestID)
            return (known ?? .refused(.alreadyApplied(logIndex: logIndex)), [])
        }
        appliedIndex = logIndex
        catalog.logIndex = logIndex
        logTime = max(logTime, proposedTime)
        dirty.header = true
        if let settled = settledAnswer(to: requestID) { return (settled, []) }
        releaseBudget = rules.releasesInSlices ? Self.sliceLimit : .max
        let firstGeneration = lastGeneration + 1
        let command = proposed.unattributed
        let baseline = beginAudit(of: command)
        // Cluster version 4 notes only the epoch, and only after a recovery.
        let epochStart = logIndex.epoch > 0 ? LogIndex(firstOf: logIndex.epoch) : nil
        catalog.changePosition = rules.recordsChangePositions ? logIndex : epochStart
        let outcome = perform(proposed)
        catalog.changePosition = nil
        regroup()
        finishAudit(of: proposed, since: baseline, isRefused: outcome.refusal != nil)
        erasures.note(
            command, dropped: firstGeneration..<lastGeneration + 1, isComplete: releaseBudget > 0)
        remember(outcome, of: requestID)
        return (outcome, effects.drain())
    }

    /// What every repetition of a request is answered with: its outcome if it was applied, a refusal
    /// if it may have been and is no longer remembered, `nil` if it was certainly not applied.
    package func settledAnswer(to requestID: RequestID) -> Outcome? {
        if let known = requests.outcome(of: requestID) { return known }
        guard requestID.proposerIndex < requests.forgottenThrough else { return nil }
        return .refused(
            .requestTooOld(
                proposerIndex: requestID.proposerIndex, rememberedFrom: requests.forgottenThrough))
    }

    private mutating func perform(_ command: Command) -> Outcome {
        do {
            try checkVersion(of: command)
            switch command {
            case .joinPeer(let join): return try joinPeer(join)
            case .setCapacity(let peer, let byteCount):
                return try setCapacity(peer, byteCount: byteCount)
            case .setPeerStatus(let peer, let status): return try setStatus(peer, status)
            case .drainPeer(let peer): return try setDraining(peer, true)
            case .undrainPeer(let peer): return try setDraining(peer, false)
            case .setMaintenance(let peers, let end): return try setMaintenance(peers, until: end)
            case .expireMaintenance(let peer, let end):
                return try expireMaintenance(peer, until: end)
            case .setDemoted(let peer, let isDemoted): return try setDemoted(peer, isDemoted)
            case .setRotation(let peer, let rotation): return try setRotation(peer, rotation)
            case .forgetPeer(let peer, let acceptingLoss, let acceptingWeaker):
                return try forgetPeer(
                    peer, acceptingLoss: acceptingLoss, acceptingWeaker: acceptingWeaker)
            case .openUpload(let id, let options): return try openUpload(id, options)
            case .reserveShard(let id, let number, let byteCount):
                return try reserveShard(id, number: number, byteCount: byteCount)
            case .extendReservation(let id, let number, let byteCount):
                return try extendReservation(id, number: number, byteCount: byteCount)
            case .reallocateShard(let id, let number, let excluding):
                return try reallocateShard(id, number: number, excluding: excluding)
            case .sealShard(let id, let number, let shard, let receipts):
                return try sealShard(id, number: number, shard, receipts: receipts)
            case .sealFragments(let id, let number, let coded):
                return try sealFragments(id, number: number, coded)
            case .reuseShards(let id, let number, let cids):
                return try reuseShards(id, from: number, cids)
            case .commitUpload(let id, let commit): return try commitUpload(id, commit)
            case .commitUploads(let commits): return try commitUploads(commits)
            case .abortUpload(let id, let reason): return try abortUpload(id, reason: reason)
            case .renewUpload(let id): return try renewUpload(id)
            case .expireUpload(let id, let renewals):
                return try expireUpload(id, renewals: renewals)
            case .forgetEndedUploads(let before): return forgetEndedUploads(endedBefore: before)
            case .unpin(let root): return try unpin(root)
            case .expirePins(let time): return expirePins(at: time)
            case .removeRoot(let root, let end): return try removeRoot(root, until: end)
            case .restoreRoot(let root): return try restoreRoot(root)
            case .updatePin(let root, let change, let caller):
                return try updatePin(root, change, by: caller)
            case .releaseReplacedLayouts(let root): return releaseReplacedLayouts(root)
            case .confirmLayout(let root, let layout):
                return releaseReplacedLayouts(root, verified: layout)
            case .releaseShards: return releaseShards()
            case .switchLayouts(let switches, let retiring):
                return try switchLayouts(switches, retiring: retiring)
            case .attachIndex(let id, let layout, let shardCount, let descriptor):
                return try attachIndex(
                    IndexRecord(upload: id, descriptor: descriptor), to: layout,
                    shardCount: shardCount)
            case .discardIndex(let layout, let index):
                if indexes[layout]?.upload == index { discardIndex(of: layout) }
                return .done
            case .beginRepair(let id, let request): return try beginRepair(id, request)
            case .finishRepair(let id, let receipts):
                return try finishRepair(id, receipts: receipts)
            case .retireForms(let shard, let code): return try retireForms(shard, keeping: code)
            case .activateVersion(let version, let members):
                return try activateVersion(version, members: members)
            case .resetTime(let time): return resetTime(to: time)
            case .restoreDates(let time): return restoreDates(after: time)
            case .confirmDropped(let peer, let shard, let generation):
                return try confirmDropped(peer, shard: shard, generation: generation)
            case .markDamaged(let peer, let shard, let generation):
                return try markDamaged(peer, shard: shard, generation: generation)
            case .markWhole(let peer, let shard, let generation):
                return try markWhole(peer, shard: shard, generation: generation)
            case .dropDamaged(let peer, let shard, let generation):
                return try dropDamaged(peer, shard: shard, generation: generation)
            case .dropSurplus(let peer, let shard, let generation):
                return try dropSurplus(peer, shard: shard, generation: generation)
            case .setMode(let mode, let isOn):
                if isOn { modes.insert(mode) } else { modes.remove(mode) }
                effects.changes.settings = true
                return .done
            case .addToken(let token): return try addToken(token)
            case .removeToken(let digest): return try removeToken(digest: digest)
            case .attributed(let command, _): return perform(command)
            case .noteRecoveryFinish: return setRecoveryRenewed(false)
            case .catalog(let command): return try perform(command)
            case .disk(let command): return try perform(command)
            case .lease(let command): return try perform(command)
            }
        } catch {
            return .refused(error)
        }
    }

    private mutating func remember(_ outcome: Outcome, of requestID: RequestID) {
        dirty.requests.append(appliedIndex)
        let evicted = requests.remember(outcome, of: requestID, at: appliedIndex) { [peers] in
            peers[$0] != nil
        }
        if let evicted { dirty.requests.append(evicted) }
    }
}

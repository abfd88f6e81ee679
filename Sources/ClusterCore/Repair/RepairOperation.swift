import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// The steps of one repair job.
///
/// A job that adds files reserves space, stores them and seals them. A job that drops files first
/// reads those that remain.
struct RepairOperation: Sendable {
    typealias Action = RepairWorkflow.Action
    typealias Slot = RepairWorkflow.Slot

    enum Progress {
        case awaiting(Action)
        case completed
        /// The state no longer needs the job.
        case obsolete
        case failed(TransferFailure)
    }

    private enum Phase: Sendable {
        case catchingUp(UploadID)
        case naming
        case beginning(RepairRequest)
        case reserving(UploadID, shard: CID)
        case inspectingKept(ShardCopyID, older: [ShardCopyID], Slot)
        case storing(Slot, source: ShardCopyID?)
        /// `remaining` holds the rest of the job.
        case finishing
        case pacing
    }

    let job: RepairJob
    private var phase = Phase.finishing
    /// Actions of the current phase. Each starts only after the previous one has succeeded.
    private var remaining: ArraySlice<Action> = []
    private var notifications: [Action] = []
    private var upload: UploadID?
    private var holder: PeerID?
    private var movedByteCount = 0

    init(_ job: RepairJob) {
        self.job = job
    }

    /// Returns the actions that await no answer.
    mutating func takeNotifications() -> [Action] {
        defer { notifications = [] }
        return notifications
    }

    mutating func start(_ view: PeerView, in state: PinsetState) -> Progress {
        // This peer may have been disconnected for longer than the coordinator.
        if case .abort(let upload) = job { return enter(.catchingUp(upload), [.catchUp]) }
        if case .rebuild(let cid) = job, let position = state.shard(cid)?.fragmentOf,
            position.placeholder == cid
        {
            let forms = view.sources(of: position.shard, in: state)
            guard let sources = forms.first(where: { $0.code == position.code }) else {
                return .obsolete
            }
            movedByteCount = sources.shard.fileByteCount
            return enter(.naming, [.name(position, sources)])
        }
        if let request = job.request(view, in: state) {
            return enter(.beginning(request), [.begin])
        }
        return enter(.finishing, job.removal(view, in: state))
    }

    mutating func step(
        _ event: RepairWorkflow.Event, _ view: PeerView, in state: PinsetState
    ) -> Progress {
        let progress = advance(event, view, in: state)
        if case .awaiting = progress { return progress }
        endUpload()
        return progress
    }

    private mutating func advance(
        _ event: RepairWorkflow.Event, _ view: PeerView, in state: PinsetState
    ) -> Progress {
        switch (phase, event) {
        case (.storing(_, let source?), .failed(let failure)) where failure.target == nil:
            // If the local file is the cause, it gets marked and the next holder takes over.
            notifications.append(.suspect(source))
            return .failed(failure)
        case (_, .failed(let failure)): return .failed(failure)
        case (_, .applied(.refused(let refusal))): return .failed(TransferFailure("\(refusal)"))
        case (.catchingUp(let id), _):
            guard let upload = view.abandonedUploads(in: state).first(where: { $0.id == id }) else {
                return .obsolete
            }
            let command: Command =
                upload.lease == nil
                ? .abortUpload(id, reason: "the peer that took it is lost")
                : .lease(.releaseReservations(id))
            return enter(.finishing, [.perform(command)])
        case (.beginning(let request), .began(let id)):
            upload = id
            guard state.shard(request.shard) != nil else { return .obsolete }
            return enter(
                .reserving(id, shard: request.shard), [.perform(.beginRepair(id, request))])
        case (.reserving(let id, let cid), .applied(.reserved(let reserved))):
            guard let shard = state.shard(cid) else { return .obsolete }
            let slot = Slot(
                upload: id, file: shard.description, allocationVersion: reserved.allocationVersion,
                minimumIndex: state.appliedIndex)
            return store(slot, on: reserved, view, in: state)
        case (.inspectingKept(let copy, let older, let slot), .verified(let isIntact)):
            guard isIntact else { return storeLocally(slot, kept: older, view, in: state) }
            let least = state.generationToStore(ofShard: copy.shard, on: view.local)
            let adopt = Action.adopt(copy, generation: max(copy.generation, least), slot)
            return enter(.storing(slot, source: nil), [adopt])
        case (.storing(let slot, _), .stored(let receipt)):
            holder = receipt.peer
            let finish = Command.finishRepair(slot.upload, receipts: [receipt])
            return enter(.finishing, [.settle(finish)])
        case (.storing(let slot, let source?), .encoded(let coded)):
            // Fragments of a corrupt replica would match their own CIDs.
            let seal = Command.sealFragments(slot.upload, number: 0, coded)
            return enter(.finishing, [.inspect(source), .settle(seal)])
        case (.finishing, .verified(isIntact: false)):
            return .failed(
                TransferFailure("the local replica is corrupt or gone; keeping the others"))
        case (.finishing, .applied(.sealed(let sealed))):
            // Another peer may have been faster.
            if let peer = holder, sealed.surplus.contains(peer) { holder = nil }
            return next()
        case (.reserving, .applied), (.finishing, _): return next()
        // The next pass finds the fragment under its name.
        case (.naming, _): return enter(.pacing, [.pace(byteCount: movedByteCount)])
        case (.pacing, _): return .completed
        default: preconditionFailure("\(event) does not answer an action of \(phase)")
        }
    }

    private mutating func enter(_ next: Phase, _ actions: [Action]) -> Progress {
        guard let first = actions.first else { return .obsolete }
        phase = next
        remaining = actions.dropFirst()
        return .awaiting(first)
    }

    private mutating func next() -> Progress {
        if let action = remaining.popFirst() { return .awaiting(action) }
        endUpload()
        notifications.append(.report(.completed(job, holder: holder)))
        return movedByteCount > 0 ? enter(.pacing, [.pace(byteCount: movedByteCount)]) : .completed
    }

    private mutating func endUpload() {
        if let upload { notifications.append(.end(upload)) }
        upload = nil
    }

    // MARK: Storing

    private mutating func store(
        _ slot: Slot, on reserved: ReservedShard, _ view: PeerView, in state: PinsetState
    ) -> Progress {
        movedByteCount = reserved.byteCount * reserved.peers.count
        if reserved.peers == [view.local] {
            let kept = view.kept.filter { $0.shard == slot.file.cid }.inFileOrder
            return storeLocally(slot, kept: kept, view, in: state)
        }
        let targets = reserved.peers.compactMap { state.peer($0) }
        guard let source = view.intactCopy(of: slot.file.cid, in: state),
            targets.count == reserved.peers.count
        else { return .obsolete }
        guard case .encode(_, let scheme, _) = job else {
            return enter(.storing(slot, source: source), [.send(source, to: targets[0], slot)])
        }
        guard targets.count == scheme.fragmentCount else {
            return .failed(
                TransferFailure(
                    "only \(targets.count) \(state.failureDomain.rawValue)s have space for \(scheme)"
                ))
        }
        let ordered = zip(reserved.fragmentNumbers, targets).sorted { $0.0 < $1.0 }.map { $0.1 }
        let code = state.newCode(scheme)
        return enter(
            .storing(slot, source: source), [.encode(source, code, targets: ordered, slot)])
    }

    /// - Parameter kept: Ascending. The newest is tried first, because no file has its next name.
    private mutating func storeLocally(
        _ slot: Slot, kept: [ShardCopyID], _ view: PeerView, in state: PinsetState
    ) -> Progress {
        if let newest = kept.last {
            return enter(
                .inspectingKept(newest, older: Array(kept.dropLast()), slot),
                [.inspectKept(newest, slot.file)])
        }
        let storing = Phase.storing(slot, source: nil)
        if let position = state.shard(slot.file.cid)?.fragmentOf {
            let forms = view.sources(of: position.shard, in: state)
            guard let sources = forms.first(where: { $0.code == position.code }) else {
                return .obsolete
            }
            movedByteCount = sources.shard.fileByteCount
            return enter(storing, [.rebuild(number: position.number, sources, slot)])
        }
        let best = view.sources(of: slot.file.cid, in: state).max { $0.spareCount < $1.spareCount }
        guard let best, best.spareCount >= 0 || job == .decode(slot.file.cid) else {
            return enter(storing, [.assemble(slot)])
        }
        return enter(storing, [.decode(best, slot)])
    }
}

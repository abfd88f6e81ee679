import Multiformats
import Pinset
import ShardPlanner

/// Checks that new data is protected by default, and that writes continue during an outage.
final class NewDataOracle {
    /// The cluster since a log index, while all of its members and disks are up.
    private struct Period {
        let layout: Layout
        let holders: [PeerID]
        let start: LogIndex
    }

    private unowned let world: World
    private var period: Period?
    /// What each add must get, by the state that its coordinator had.
    private var dueForms: [UploadID: Layout.Form] = [:]
    /// The shards for which a holder was unreachable, although the state may list it as up.
    private var disturbed: Set<Place> = []
    /// The shard that the current command seals, with its placement.
    private var seal: (shard: CID, decision: KeptDecision)?

    init(in world: World) { self.world = world }

    private var truth: PinsetState { world.truth }

    /// A new dataset gets the choice at once, and so does one with a single replica.
    func noteAdd(_ upload: UploadID, to name: String, in state: PinsetState) {
        guard world.promisesProtection(in: state) else { return }
        let recorded = state.dataset(named: name, owner: nil)?.policy.redundancy
        if recorded?.maximumFactor ?? 1 == 1 { dueForms[upload] = Layout(state).choice }
    }

    func noteFailedTransfer(at place: Place) { disturbed.insert(place) }

    func prepare(for command: Command) {
        seal = command.seal.flatMap { seal in
            truth.reservation(seal.place.upload, number: seal.place.number)
                .map { (seal.shard, $0.decision) }
        }
    }

    func check(after command: Command, refusal: Refusal?) {
        if let refusal { return checkIsJustified(refusal, of: command) }
        if let seal, let shard = truth.shard(seal.shard) { check(shard, placedBy: seal.decision) }
        let (layout, holders) = (Layout(truth), truth.holders.filter { !$0.isDraining }.map(\.peer))
        if !truth.downPeers.isEmpty {
            period = nil
        } else if period?.layout != layout || period?.holders != holders {
            period = Period(layout: layout, holders: holders, start: truth.appliedIndex)
        }
    }

    // MARK: Protection

    private func check(_ shard: ShardRecord, placedBy decision: KeptDecision) {
        guard let options = truth.upload(decision.upload)?.options, options.purpose == .content
        else { return }
        let place = Place(upload: decision.upload, number: decision.shardNumber)
        guard let period, period.start < decision.logIndex, !disturbed.contains(place) else {
            if !truth.downPeers.isEmpty { world.count(.writeDuringOutage) }
            return
        }
        var promise = Promised(
            dueForms[decision.upload] ?? Layout.Form(options.policy.redundancy), on: period.layout)
        // A commit frees space, so a full server does not stop it.
        if options.request?.commitsDraft == true, !truth.holders.allSatisfy(hasSpace) {
            promise.survivesServer = false
        }
        if promise.survivesDisk { world.count(.protectedFromDisk) }
        if promise.survivesServer { world.count(.protectedFromServer) }
        if let failure = promise.fatalFailure(of: world.forms(of: shard)) {
            world.report(
                "new shard \(shard.description.cid) with \(options.policy.redundancy) does not "
                    + "survive \(failure), among \(period.layout)")
        }
    }

    // MARK: Availability

    /// Enough working disks with space must take a write, however many others are down.
    private func checkIsJustified(_ refusal: Refusal, of command: Command) {
        if refusal == .weakerPlacement { world.count(.refusedWeakerPlacement) }
        guard refusal.lacksHolders, let (options, excluded) = placement(requestedBy: command),
            options.purpose == .content
        else { return }
        let working = truth.holders.filter {
            $0.status == .up && !$0.isDraining && !excluded.contains($0.peer)
        }
        let redundancy = options.policy.redundancy
        if working.count >= Layout.Form(redundancy).writableCount, working.allSatisfy(hasSpace) {
            world.report(
                "a write with \(redundancy) was refused by \(working.count) working disks: \(refusal)"
            )
        }
    }

    private func placement(requestedBy command: Command) -> (UploadOptions, excluded: [PeerID])? {
        switch command {
        case .openUpload(_, let options), .lease(.open(_, let options, _)),
            .catalog(.openAndReserve(_, let options, _)):
            (options, [])
        case .reserveShard(let id, _, _), .extendReservation(let id, _, _):
            truth.upload(id).map { ($0.options, []) }
        case .reallocateShard(let id, _, let excluded):
            truth.upload(id).map { ($0.options, excluded) }
        default: nil
        }
    }

    /// Whether the largest dataset fits.
    private func hasSpace(_ holder: PeerRecord) -> Bool {
        holder.freeByteCount - truth.reserveByteCount(of: holder) >= 3 * Dataset.shardLimitByteCount
    }
}

extension Refusal {
    fileprivate var lacksHolders: Bool {
        switch self {
        case .noSpace, .tooLittleRoom, .weakerPlacement, .tooFewEligiblePeers, .tooFewHosts,
            .tooFewDisks:
            true
        default: false
        }
    }
}

import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension ShardWhy {
    /// What the current state records about a shard. Verdicts need the history.
    init(_ record: ShardRecord, in state: PinsetState, offline: Set<PeerID>) {
        let decision = record.decision
        self.init(
            shard: record.description.cid.description, upload: decision.upload.description,
            number: decision.shardNumber, logIndex: decision.logIndex.rawValue,
            decidedAt: WallTime(milliseconds: decision.logTime.millisecondsSinceEpoch),
            rulesVersion: decision.rulesVersion, neededBytes: UInt64(decision.shardByteCount),
            chosen: state.owners(of: decision.chosen).map(\.description), verdicts: [],
            inputDigest: Hexadecimal.text(decision.inputDigest))
        if state.hasDisks { chosenDisks = decision.chosen.map(\.description) }
        holders = ShardTable.Copy.holders(of: record, in: state, offline: offline)
        erasure = (record.codings.first?.scheme ?? record.fragmentOf?.scheme)?.description
        toleratedFailures = state.toleratedFailures(of: record, offline: offline).map {
            ToleratedFailures($0)
        }
        rule = state.spreadRule(of: record)
        if state.isMisplaced(record) { misplaced = true }
        cause = decision.cause.map { Cause($0, in: state) }
        do {
            _ = try state.replay(decision)
        } catch {
            refusal = error.description
        }
    }

    /// Adds the verdicts if `past` reproduces the decision exactly, and `historyError` otherwise.
    mutating func addVerdicts(of decision: KeptDecision, madeOn past: PinsetState) {
        // A failed allocation is one way of not reproducing the decision.
        guard let replayed = try? past.replay(decision), replayed.chosen == decision.chosen,
            replayed.inputDigest == decision.inputDigest
        else {
            historyError = "this server's archived log does not reproduce the decision"
            return
        }
        // The repairer passes its candidates as allocations, which no user requested.
        // `beginRepair` opens its upload in the same command; version 1 opened it by name before.
        let isRepair = past.upload(decision.upload).map { $0.options.name == "copy of \(shard)" }
        let all = replayed.verdicts.map { entry -> PeerVerdict in
            let isHolder = holders?.contains { $0.disk?.id ?? $0.id == "\(entry.peer)" } == true
            let text =
                switch entry.verdict {
                case _ where isHolder && !decision.chosen.contains(entry.peer):
                    "keeps the file that an earlier upload or repair has placed here"
                case .notAllowed where isRepair != false: "not a candidate for this repair or move"
                case .chosen where isRepair != false: "chosen for the new file"
                case .hostUsed where past.hasDisks: "its server already has its share of this shard"
                case .fuller, .tieLost:
                    entry.verdict.description.replacing(
                        "server", with: past.hasDisks ? "disk" : "server")
                default: entry.verdict.description
                }
            var verdict = PeerVerdict(
                id: past.owner(of: entry.peer).description, name: past.peerName(of: entry.peer),
                isChosen: decision.chosen.contains(entry.peer), verdict: text)
            verdict.disk = DiskReference(past.peer(entry.peer))
            return verdict
        }
        chosen = past.owners(of: decision.chosen).map(\.description)
        if past.hasDisks { (chosenDisks, diskVerdicts) = (decision.chosen.map(\.description), all) }
        // A peer has the verdict of its first chosen disk, or else of its first disk.
        var seen: Set<String> = []
        verdicts = all.filter {
            ($0.isChosen || !chosen.contains($0.id)) && seen.insert($0.id).inserted
        }
    }
}

extension ShardWhy.Cause {
    fileprivate init(_ cause: PlacementCause, in state: PinsetState) {
        let source = cause.source.map { id in
            state.peer(id).flatMap { $0.name.isEmpty ? nil : $0.name } ?? id.description
        }
        let moved = source.map { "moved from \($0)" } ?? "copied"
        let message =
            switch cause.kind {
            case .repair:
                "stored by repair" + (source.map { " to replace the file on \($0)" } ?? "")
            case .drain: "\(moved) by a drain"
            case .rebalance: "\(moved) by rebalancing"
            case .allocations: "\(moved) to follow a pin's allocations"
            case .spread: "\(moved) to survive more host or zone failures"
            case .conversion: "stored by a conversion between replicas and erasure coding"
            case .compaction: "written by compaction"
            }
        self.init(
            kind: cause.kind.rawValue, from: cause.source.map { state.owner(of: $0).description },
            message: message)
        fromDisk = DiskReference(cause.source.flatMap(state.peer))
    }
}

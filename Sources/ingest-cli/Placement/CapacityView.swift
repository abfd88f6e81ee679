import IngestAPI
import ShardPlanner

/// The output of `capacity`.
struct CapacityView {
    let capacity: CapacityDocument
    /// `nil` for a token that may not see the cluster.
    let servers: [ServerUse]?
    let change: ClusterChange
    /// What fits without the change; `nil` if there is none.
    let present: CapacityDocument?

    var lines: [String] {
        let further = capacity.weakerSentences
        let moves = warnings + moveSentences + [comparison, zoneLoss].compactMap(\.self)
        let table = servers.map { [""] + self.table(of: $0).laidOutLines } ?? []
        return capacity.briefLines + Self.wrapped(further + outageSentences + moves) + table
    }

    private var warnings: [String] {
        var texts: [String] = []
        if capacity.lacksQuorum == true {
            texts.append(
                "There is no quorum, so uploads are refused now, and these figures may be outdated."
            )
        }
        if capacity.moves?.drainStalls == true {
            texts.append(
                "A drain cannot finish for lack of space or disks; see `ingest-cli health`.")
        }
        if capacity.moves?.drainWeakens == true {
            texts.append(
                "The drain \(isRemoval ? "would" : "will") not finish, because some data fits only "
                    + "with less protection. Add space, or remove with --accept-weaker.")
        }
        return texts
    }

    private var isRemoval: Bool { change.without?.isEmpty == false }

    private var outageSentences: [String] {
        let affected = (servers ?? []).filter { $0.downDisks ?? 0 > 0 }.map(\.name)
        guard !affected.isEmpty else { return [] }
        return ["This omits the space that is offline on \(CapacityDocument.list(affected))."]
    }

    private var moveSentences: [String] {
        guard let moves = capacity.moves else {
            return present == nil ? [] : ["No stored data would move."]
        }
        let drained = ByteCountText.text(moves.drainBytes)
        let repaired = ByteCountText.text(moves.repairBytes)
        guard present != nil else {
            let pending = [
                moves.drainBytes > 0 ? "\(drained) that a drain has yet to move" : nil,
                moves.repairBytes > 0 ? "\(repaired) that repair has yet to move" : nil,
            ].compactMap(\.self)
            return pending.isEmpty ? [] : ["This allows for \(CapacityDocument.list(pending))."]
        }
        var texts: [String] = []
        if moves.drainBytes > 0 { texts.append("The drain would move \(drained).") }
        if moves.repairBytes > 0 {
            texts.append("Repair would move about \(repaired), so that stored data survives more.")
        }
        if moves.rebalanceBytes > 0, change.add?.isEmpty == false {
            texts.append(
                "\(texts.isEmpty ? "Nothing" : "Nothing else") moves until you rebalance, which "
                    + "would move about \(ByteCountText.text(moves.rebalanceBytes)).")
        }
        return texts.isEmpty ? ["No stored data would move."] : texts
    }

    private var comparison: String? {
        guard let present else { return nil }
        guard let today = present.tiers.first else { return "Without this change, nothing fits." }
        let survived = today.toleratedFailures
        let text =
            today.bytes == 0
            ? "Without this change, nothing more fits and survives \(survived.phrase)."
            : "Without this change, \(ByteCountText.text(today.bytes)) fit and survive \(survived.phrase)."
        let equallySafe = capacity.tiers.filter {
            $0.toleratedFailures.hosts >= survived.hosts
                && $0.toleratedFailures.zones >= survived.zones
        }.reduce(0) { $0 + $1.bytes }
        if let best = capacity.tiers.first?.toleratedFailures, best.hosts < survived.hosts {
            return text
                + " With it, the protection is weaker: shards survive \(best.phrase(insteadOf: survived))."
        }
        guard !isRemoval, equallySafe < today.bytes - today.bytes / 50 else { return text }
        return text
            + " The change reduces that to \(ByteCountText.text(equallySafe)), because shards would first spread more widely."
    }

    /// Set if the change costs the tolerance of a zone, and not also that of a server.
    private var zoneLoss: String? {
        guard let before = present?.tiers.first?.toleratedFailures,
            let after = capacity.tiers.first?.toleratedFailures,
            after.zones < before.zones, after.hosts >= before.hosts
        else { return nil }
        return
            "With it, the protection is weaker: shards survive \(after.phrase(insteadOf: before))."
    }

    private func table(of servers: [ServerUse]) -> TextTable {
        let hasZones = servers.contains { $0.zone != nil }
        let names = hasZones ? ["SERVER", "ZONE"] : ["SERVER"]
        let head =
            names + ["DISKS", "RAW SIZE", "RAW FREE", present == nil ? "USE" : "USE AFTERWARDS"]
        var table = TextTable(head)
        table.rightAligned = Set(names.count..<names.count + 3)
        table.terminalLayout = TerminalLayout(columns: head, elastic: names)
        for server in servers {
            let name = server.isNew == true ? "\(server.name) (new)" : server.name
            table.add([name] + (hasZones ? [server.zone ?? "-"] : []) + Self.figures(of: server))
        }
        return table
    }

    private static func figures(of server: ServerUse) -> [String] {
        let down = server.downDisks ?? 0
        let draining = server.drainingDisks ?? 0
        let total = server.disks + down + draining
        guard server.disks > 0 else {
            let state = down == total ? "down" : draining == total ? "draining" : nil
            return ["\(total)", "-", "-", total > 0 ? state ?? "down or draining" : "unavailable"]
        }
        return [
            total == server.disks ? "\(total)" : "\(server.disks) of \(total)",
            ByteCountText.text(server.capacityBytes),
            ByteCountText.text(max(0, server.capacityBytes - server.usedBytes)),
            UseBar.text(used: server.usedBytes, of: server.capacityBytes),
        ]
    }

    private static func wrapped(_ texts: [String]) -> [String] {
        texts.flatMap { HealthText.wrapped($0, after: "") }
    }
}

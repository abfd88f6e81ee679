import IngestAPI
import ShardPlanner

/// The output of `rebalance`.
struct RebalanceView {
    let plan: BalanceDocument
    let listsMoves: Bool

    private var holders: [BalanceDocument.Peer] { plan.disks ?? plan.peers }
    private var movedByteCount: UInt64 { plan.moves.reduce(0) { $0 + $1.bytes } }
    private var isWaiting: Bool { holders.contains { $0.state != nil && $0.bytesBefore > 0 } }
    private var isCut: Bool { plan.moves.count >= BalanceDocument.moveLimit }
    private var isIncomplete: Bool { isCut || plan.hasFurtherRound == true }

    /// - Parameter capacity: With the default redundancy.
    func lines(capacity: CapacityDocument?, names: DiskNames) -> [String] {
        let sentences = plan.moves.isEmpty ? idleSentences : moveSentences(capacity)
        let list = listsMoves && !plan.moves.isEmpty ? [""] + moveLines : []
        return sentences.flatMap { HealthText.wrapped($0, after: "") } + [""]
            + table(names).laidOutLines + list
    }

    private var idleSentences: [String] {
        let shares = holders.filter { $0.state == nil && $0.hasSpaceOrData }.map {
            $0.share(of: $0.bytesBefore)
        }
        let isEven = plan.leastBytes == 0 && (shares.max() ?? 0) - (shares.min() ?? 0) <= 0.05
        var texts = [
            isEven
                ? "Nothing to move: the disks are about equally full."
                : "Nothing to move: no file can go to an emptier disk and keep its protection, or "
                    + "make the disks more even. `ingest-cli capacity` shows what limits them."
        ]
        if isWaiting { texts.append(Self.waitingSentence) }
        if plan.isOn {
            texts.append("Rebalancing is on; stop it with `ingest-cli rebalance --pause`.")
        }
        return texts
    }

    private static let waitingSentence = "Data with a file on an offline or draining disk stays."

    private func moveSentences(_ capacity: CapacityDocument?)
        -> [String]
    {
        let sources = servers(plan.moves.map(\.from))
        let targets = servers(plan.moves.map(\.to))
        let way =
            sources == targets
            ? "between the disks of \(CapacityDocument.list(sources))"
            : "from \(CapacityDocument.list(sources)) to \(CapacityDocument.list(targets))"
        let verb = (plan.isOn ? "will" : "would") + (isIncomplete ? " first" : "")
        var texts = [
            "\(plan.isOn ? "The" : "A") rebalance \(verb) move \(Self.text(movedByteCount)) in "
                + "\(plan.moves.count.grouped("file")) \(way)."
        ]
        texts += gains(capacity)
        if let survived = plan.toleratedFailures {
            texts.append("The moved data survives \(survived.phrase), also while it moves.")
        }
        if isWaiting { texts.append(Self.waitingSentence) }
        return texts + [
            plan.isOn
                ? "Pause it with `ingest-cli rebalance --pause`."
                : "Start it with `ingest-cli rebalance --apply`."
        ]
    }

    private func gains(_ capacity: CapacityDocument?) -> [String] {
        let online = holders.filter { $0.state == nil }
        let before = online.map { Int($0.share(of: $0.bytesBefore) * 100) }.max() ?? 0
        let after = online.map { Int($0.share(of: $0.bytesAfter) * 100) }.max() ?? 0
        var texts: [String] = []
        if after < before {
            texts.append("The fullest disk is then at \(after) % instead of \(before) %.")
        }
        if isIncomplete {
            let total = UInt64(clamping: capacity?.moves?.rebalanceBytes ?? 0)
            let estimate = total > movedByteCount ? ", about \(Self.text(total)) in all" : ""
            texts.append("Further moves can follow\(estimate).")
        }
        if let capacity, let freed = capacity.bytesAfterRebalance {
            texts.append(
                "\(isIncomplete ? "In the end" : "Afterwards"), about \(ByteCountText.text(freed)) fit with "
                    + "\(capacity.redundancy.phrase), instead of \(ByteCountText.text(capacity.protectedBytes))."
            )
        }
        return texts
    }

    private func servers(_ ids: [String]) -> [String] {
        let involved = Set(ids)
        return plan.peers.filter { involved.contains($0.id) }.map(\.label).sorted()
    }

    private func table(_ known: DiskNames) -> TextTable {
        var names = known
        for holder in holders { names.note(peer: holder.id, name: holder.name, disk: nil) }
        let labels = names.showsDisks ? ["SERVER", "DISK"] : ["SERVER"]
        let head = labels + ["RAW SIZE", "USE"] + (plan.moves.isEmpty ? [] : ["AFTERWARDS"])
        var table = TextTable(head)
        table.rightAligned = [labels.count]
        table.terminalLayout = TerminalLayout(columns: head, elastic: labels)
        let byID = Dictionary(uniqueKeysWithValues: holders.map { ($0.id, $0) })
        for server in names.servers {
            let rows = names.showsDisks ? server.disks.map { [$0] } : [server.disks]
            for (index, disks) in rows.enumerated() {
                let label = [index == 0 ? server.name : "", disks[0].label].prefix(labels.count)
                let figures = Self.figures(of: disks.compactMap { byID[$0.id] })
                table.add(Array((label + figures).prefix(head.count)))
            }
        }
        return table
    }

    /// The size and the use of those that take part.
    private static func figures(of holders: [BalanceDocument.Peer]) -> [String] {
        let online = holders.filter { $0.state == nil }
        guard !online.isEmpty else { return ["-", holders.first?.state ?? "-", "-"] }
        let capacity = online.reduce(0) { $0 + $1.capacityBytes }
        func bar(_ bytes: (BalanceDocument.Peer) -> UInt64) -> String {
            let used = Int(clamping: online.reduce(0) { $0 + bytes($1) })
            return UseBar.text(used: used, of: max(1, Int(clamping: capacity)))
        }
        return [text(capacity), bar(\.bytesBefore), bar(\.bytesAfter)]
    }

    private var moveLines: [String] {
        let names = Dictionary(uniqueKeysWithValues: holders.map { ($0.id, $0.name) })
        return plan.moves.map { move in
            let (from, to) = (move.fromDisk ?? move.from, move.toDisk ?? move.to)
            return "\(move.shard)  \(Self.text(move.bytes))  \(peerText(from, names[from])) -> "
                + peerText(to, names[to])
        }
    }

    private static func text(_ byteCount: UInt64) -> String {
        ByteCountText.text(Int(clamping: byteCount))
    }
}

extension BalanceDocument.Peer {
    fileprivate var label: String { name.isEmpty ? id : name }

    fileprivate var hasSpaceOrData: Bool { capacityBytes > 0 || bytesBefore > 0 }

    /// A holder with data but no capacity is full.
    fileprivate func share(of byteCount: UInt64) -> Double {
        guard capacityBytes > 0 else { return byteCount > 0 ? 1 : 0 }
        return Double(byteCount) / Double(capacityBytes)
    }
}

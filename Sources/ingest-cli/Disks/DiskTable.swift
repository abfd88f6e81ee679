import IngestAPI
import ShardPlanner

/// The output of `disks ls`: a row for each disk, their total, and the details of faults.
struct DiskTable {
    private let disks: [DiskDocument]

    init(_ disks: [DiskDocument]) { self.disks = disks }

    var lines: [String] {
        let showsEncryption = disks.contains { $0.encrypted == "yes" }
        var table = TextTable(
            [
                "DISK", "PEER", "HOST", "PATH", "STATE", "CAPACITY", "USED", "RESERVED", "FREE",
                "USE%",
                "FILES",
            ] + (showsEncryption ? ["ENCRYPTED"] : []))
        table.rightAligned = Set(5...10)
        table.terminalLayout = layout
        for disk in disks {
            let peer = disk.peername.isEmpty ? "…\(disk.peer.suffix(8))" : disk.peername
            let place = [peer, disk.host ?? "", disk.path ?? "(data directory)"]
            table.add(
                ["…\(disk.id.suffix(8))"] + place + [Self.state(of: disk)] + Self.usage(of: [disk])
                    + (showsEncryption ? [disk.encrypted ?? "unknown"] : []))
        }
        if disks.count > 1 {
            let isTerminal = Console.shared.outputIsTerminal
            table.add(
                [
                    isTerminal ? "" : "total", isTerminal ? "total" : "", "",
                    disks.count.counting("disk") + (isTerminal ? ", raw" : ""),
                    "",
                ] + Self.usage(of: disks)
                    + (showsEncryption ? [""] : []))
        }
        let faults = disks.compactMap { disk in
            disk.fault.flatMap { $0.detail.isEmpty ? nil : "\(disk.name): \($0.detail)" }
        }
        return table.shownLines + faults.map { TerminalText.escaped($0) }
    }

    private var layout: TerminalLayout {
        let servers = Dictionary(grouping: disks) { $0.host ?? $0.peer }
        let sharesServers = servers.values.contains { Set($0.map(\.peer)).count > 1 }
        let names = sharesServers ? ["HOST", "PEER"] : ["PEER"]
        // Only its ID tells a failed disk from its replacement.
        let hasNamesakes = Set(disks.map(\.name)).count < disks.count
        return TerminalLayout(
            columns: names + ["PATH", "STATE", "CAPACITY", "USE%", "ENCRYPTED"],
            extras: ["DISK", "FREE", "FILES", "USED", "RESERVED"], elastic: ["PATH"] + names,
            kept: hasNamesakes ? ["DISK"] : [], titles: [names[0]: "SERVER", "CAPACITY": "SIZE"])
    }

    private static func state(of disk: DiskDocument) -> String {
        var words = disk.state == "draining" ? [] : [disk.state]
        if disk.state == "failed", let fault = disk.fault { words = ["failed (\(fault.kind))"] }
        if let isSpare = disk.isSpare { words.append(isSpare ? "drained" : "draining") }
        if let count = disk.repairFiles, disk.isSpare != true { words.append("\(count) left") }
        return words.joined(separator: ", ")
    }

    /// The free space of a disk that takes no new files is not counted.
    private static func usage(of disks: [DiskDocument]) -> [String] {
        func total(_ value: (DiskDocument) -> UInt64) -> Int {
            Int(clamping: disks.reduce(UInt128(0)) { $0 + UInt128(value($1)) })
        }
        let (capacity, used) = (total(\.capacityBytes), total(\.usedBytes))
        let free = total { $0.state == "up" ? $0.freeBytes : 0 }
        let share = capacity == 0 ? "-" : "\(Int(Double(used) / Double(capacity) * 100))%"
        return [capacity, used, total(\.reservedBytes), free].map { ByteCountText.text($0) }
            + [share, "\(disks.reduce(0) { $0 + $1.files })"]
    }
}

extension DiskDocument {
    var label: String { peerText(id, name) }
}

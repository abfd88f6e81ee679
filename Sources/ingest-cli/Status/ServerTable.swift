import IngestAPI
import ShardPlanner

/// The servers in `status`. A server with several peers has a row for each.
struct ServerTable {
    private let peers: [PeerDocument]

    init(_ peers: [PeerDocument]) { self.peers = peers }

    var lines: [String] {
        let head = ["SERVER", "PEER", "ZONE", "STATE", "DISKS", "RAW SIZE", "USE"]
        var table = TextTable(head)
        table.rightAligned = [4, 5]
        let hasZones = peers.contains { $0.storage?.zone != nil }
        let omitted = (peers.shareServers ? [] : ["PEER"]) + (hasZones ? [] : ["ZONE"])
        table.terminalLayout = TerminalLayout(
            columns: head.filter { !omitted.contains($0) }, elastic: ["SERVER", "PEER", "ZONE"])
        let rows = peers.map(row).sorted {
            $0[0] == $1[0] ? $0[1] < $1[1] : DiskNames.sortKey($0[0]) < DiskNames.sortKey($1[0])
        }
        for row in rows { table.add(row) }
        return table.laidOutLines
    }

    private func row(for peer: PeerDocument) -> [String] {
        let name = peers.shownName(of: peer)
        guard let storage = peer.storage else { return [name, name, "", "unknown", "", "", ""] }
        let diskCount = storage.disks ?? 1
        let capacity = Int(clamping: storage.capacityBytes)
        let taken = min(capacity, Int(clamping: storage.usedBytes &+ storage.reservedBytes))
        return [
            peers.shareServers ? storage.host ?? name : name, name, storage.zone ?? "",
            peer.shownState + (peer.maintenanceUntil == nil ? "" : ", maintenance"),
            storage.failedDisks.map { "\(diskCount - $0) of \(diskCount)" } ?? "\(diskCount)",
            ByteCountText.text(capacity),
            UseBar.text(used: taken, of: capacity),
        ]
    }
}

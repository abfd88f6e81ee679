import IngestAPI
import ShardPlanner

/// The peers and their room.
enum PeerTable {
    static func print(_ peers: [PeerDocument], isJSON: Bool) throws {
        if isJSON {
            for peer in peers { try Console.shared.printLine(JSONBody.encode(peer)) }
            return
        }
        var table = TextTable([
            "PEER", "STATE", "CAPACITY", "USED", "RESERVED", "FREE", "ZONE", "HOST", "ADDRESS",
            "VOTER",
        ])
        table.rightAligned = [2, 3, 4, 5]
        table.terminalLayout = layout(for: peers)
        let sorted = peers.sorted { ($0.peername, $0.id) < ($1.peername, $1.id) }
        for peer in sorted {
            guard let storage = peer.storage else {
                let blanks = [String](repeating: "", count: 8)
                table.add([peerText(peer.id, peer.peername), "unknown"] + blanks)
                continue
            }
            let voter =
                peer.isVoter.map { $0 ? "yes" : peer.isDemoted == true ? "demoted" : "no" } ?? "-"
            let sizes = [
                storage.capacityBytes, storage.usedBytes, storage.reservedBytes, storage.freeBytes,
            ].map { ByteCountText.text(Int(clamping: $0)) }
            let addresses = peer.addresses.map(shown).joined(separator: " ")
            let place = [storage.zone ?? "", storage.host ?? "", addresses, voter]
            table.add([peerText(peer.id, peer.peername), peer.shownState] + sizes + place)
        }
        try table.print()
        for peer in sorted {
            guard let end = peer.maintenanceUntil else { continue }
            try Console.shared.printLine(
                "\(peerText(peer.id, peer.peername)) is in maintenance until \(end)")
        }
    }

    /// A terminal gets `one:9096`, as in the settings, for `/dns/one/tcp/9096`.
    private static func shown(_ address: String) -> String {
        let parts = address.split(separator: "/")
        guard Console.shared.outputIsTerminal, parts.count == 4 else { return address }
        return (parts[0] == "ip6" ? "[\(parts[1])]" : parts[1]) + ":\(parts[3])"
    }

    private static func layout(for peers: [PeerDocument]) -> TerminalLayout {
        let names = peers.shareServers ? ["HOST", "PEER"] : ["PEER"]
        let zone = peers.contains { $0.storage?.zone != nil } ? ["ZONE"] : []
        let voter = peers.contains { $0.isVoter != nil } ? ["VOTER"] : []
        let address = peers.contains { !$0.addresses.isEmpty } ? ["ADDRESS"] : []
        return TerminalLayout(
            columns: names + zone + ["STATE", "CAPACITY", "FREE"] + voter,
            extras: address + ["USED", "RESERVED"], elastic: names + zone, kept: address,
            titles: [names[0]: "SERVER", "CAPACITY": "RAW SIZE", "FREE": "RAW FREE"])
    }
}

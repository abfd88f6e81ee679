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
        table.terminalLayout = TerminalLayout(
            columns: ["PEER", "STATE", "CAPACITY", "USED", "FREE", "VOTER"],
            extras: ["HOST", "ADDRESS", "ZONE", "RESERVED"], elastic: ["PEER"])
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
            let addresses = peer.addresses.joined(separator: " ")
            let place = [storage.zone ?? "", storage.host ?? "", addresses, voter]
            table.add([peerText(peer.id, peer.peername), state(of: peer, storage)] + sizes + place)
        }
        try table.print()
        for peer in sorted {
            guard let end = peer.maintenanceUntil else { continue }
            try Console.shared.printLine(
                "\(peerText(peer.id, peer.peername)) is in maintenance until \(end)")
        }
    }

    private static func state(of peer: PeerDocument, _ storage: PeerDocument.Storage) -> String {
        if storage.isSpare == true { return "drained" }
        // While most voters are down, nobody can agree on who else is.
        return peer.error.isEmpty ? storage.state : "unreachable"
    }
}

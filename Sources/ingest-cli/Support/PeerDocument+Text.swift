import IngestAPI

extension PeerDocument {
    var shownState: String {
        guard let storage else { return "unknown" }
        if storage.isSpare == true { return "drained" }
        // Without quorum, the recorded state is stale.
        return error.isEmpty ? storage.state : "unreachable"
    }
}

extension [PeerDocument] {
    /// Whether a server runs several peers. Otherwise, terminals call each peer a server.
    var shareServers: Bool {
        let hosts = compactMap { $0.storage?.host }
        return Set(hosts).count < hosts.count
    }

    /// The name for a terminal, with the end of the ID only if another peer has the same name.
    func shownName(of peer: PeerDocument) -> String {
        let isUnique = !peer.peername.isEmpty && count { $0.peername == peer.peername } == 1
        return isUnique ? peer.peername : peerText(peer.id, peer.peername)
    }
}

import Multiformats
import Pinset

/// The peers that some disks belong to, for messages. Readers are not told the paths of disks.
struct DiskOwners: Sendable {
    private var owners: [PeerID: PeerID] = [:]

    init() {}

    init(_ records: some Sequence<PeerRecord>) {
        for record in records where !record.isMember { owners[record.peer] = record.owner }
    }

    init(of disks: [PeerID], on peer: PeerID) {
        for disk in disks { owners[disk] = peer }
    }

    func areDisks(_ holders: [PeerID]) -> Bool { holders.allSatisfy { owners[$0] != nil } }

    /// Lists holders by peer, such as `PEER1, PEER2 (disks DISK1, DISK2)`.
    func describe(_ holders: [PeerID]) -> String {
        let groups = Dictionary(grouping: holders) { owners[$0] ?? $0 }
        return groups.sorted { $0.key < $1.key }.map { peer, holders in
            let disks = holders.filter { $0 != peer }.sorted().map(\.description)
            guard !disks.isEmpty else { return peer.description }
            return
                "\(peer) (\(disks.count == 1 ? "disk" : "disks") \(disks.joined(separator: ", ")))"
        }.joined(separator: ", ")
    }
}

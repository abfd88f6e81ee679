import Multiformats
import Pinset
import ShardPlanner

/// A state whose daemons store shards only on their disks, each daemon on a host of its own.
struct ClusterOfDisks {
    private(set) var state = PinsetState()
    let peers: [PeerID]
    /// By daemon.
    private(set) var disks: [[PeerID]] = []

    init(diskCounts: [Int]) throws {
        peers = try diskCounts.indices.map(Self.id)
        for (number, peer) in peers.enumerated() {
            let join = PeerJoin(
                peer: peer, name: "p\(number)", host: "h\(number)", storageID: .random(),
                capacityByteCount: 0)
            apply(.joinPeer(join))
        }
        apply(.activateVersion(ClusterVersion.newest, members: peers.sorted()))
        for (peer, count) in zip(peers, diskCounts) {
            apply(.disk(.configure(peer, storesShards: false, failureDomain: .disk)))
            let first = peers.count + disks.joined().count
            let own = try (first..<first + count).map(Self.id)
            disks.append(own)
            for (number, disk) in own.enumerated() {
                let join = DiskJoin(
                    disk: disk, owner: peer, storageID: .random(), path: "/d\(number)", epoch: 1,
                    capacityByteCount: 1 << 30)
                apply(.disk(.attach(join)))
            }
        }
    }

    static func id(_ number: Int) throws -> PeerID {
        try PeerID(publicKey: [UInt8](repeating: UInt8(number), count: 32))
    }

    @discardableResult
    mutating func apply(_ command: Command) -> Refusal? {
        let index = state.appliedIndex.rawValue + 1
        let request = RequestID(proposerIndex: state.appliedIndex, high: 1, low: index)
        let (outcome, _) = state.apply(
            command, requestID: request, logTime: LogTime(millisecondsSinceEpoch: index),
            logIndex: LogIndex(rawValue: index))
        return outcome.refusal
    }
}

import Pinset

/// Lets rebalances, drains and conversions overlap outages and full servers.
extension World {
    func provokeMaintenance() {
        guard isFaulty else { return }
        after(random(3000...9000) * scenario.faultSpacing, "maintenance") { [unowned self] in
            provokeMaintenance()
        }
        let peer = anyAddress()
        guard peer.isReady, !peer.disks.isEmpty else { return }
        switch random(0...3) {
        case 0: stopHost(of: peer)
        case 1: fill(peer)
        // Undetected damage and a removal together would exceed any redundancy.
        case 2 where !scenario.disksRot:
            fill(peer)
            retire(pick(peer.disks), isDead: false)
        default: convertSomeRoot()
        }
    }

    /// Other files take the free space of a server for a while.
    private func fill(_ peer: SimulatedPeer) {
        count(.fullServer)
        for disk in peer.disks {
            guard let record = truth.peer(disk.id) else { continue }
            peer.performPersistently(.setCapacity(disk.id, byteCount: record.usedByteCount)) { _ in
            }
            after(random(15_000...40_000), "server has space") { [unowned self] in
                guard isFaulty else { return }
                anyPeer()?.perform(.setCapacity(disk.id, byteCount: disk.capacityByteCount)) { _ in
                }
            }
        }
    }

    private func convertSomeRoot() {
        guard !truth.allRoots.isEmpty, !scenario.redundancies.isEmpty else { return }
        let change = PinChange(setting: pick(scenario.redundancies))
        let admin = PinCaller(token: nil, isAdmin: true)
        anyPeer()?.perform(.updatePin(pick(truth.allRoots).root, change, by: admin)) { _ in }
    }
}

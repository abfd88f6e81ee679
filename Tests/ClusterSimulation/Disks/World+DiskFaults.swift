import Multiformats
import Pinset
import ShardPlanner

/// Fails, empties, adds, drains and removes disks, stops whole servers, and merges peers.
extension World {
    private static let diskChangeLimit = 4
    /// Three peers with this many disks fit every code.
    private static let leastDiskCount = 3

    func provokeDiskFault() {
        guard isFaulty else { return }
        after(random(1000...6000) * scenario.faultSpacing, "disk fault") { [unowned self] in
            provokeDiskFault()
        }
        let peer = anyAddress()
        guard !peer.disks.isEmpty else { return merge(peer) }
        let disk = pick(peer.disks)
        switch random(0...9) {
        case 0...2: unmount(disk)
        case 3: stopHost(of: peer)
        case 4 where counts[.addedDisk] < Self.diskChangeLimit:
            count(.addedDisk)
            addDisk(to: peer)
        // Undetected damage and a removal together would exceed any redundancy.
        case 5...9 where scenario.disksRot:
            if let disk = peer.disks.first(where: canEmpty) { empty(disk) }
        case 5, 6: retire(disk, isDead: random(0...1) == 0)
        default: break
        }
    }

    /// Replaces the disks that were removed, alone or with their peer.
    func replaceDisks() {
        for peer in presentPeers where !peer.storesShards {
            let usable = peer.disks.count { !$0.isAttached || truth.peer($0.id) != nil }
            let wanted = scenario.growth == nil ? Self.leastDiskCount : keptDiskCounts[peer.number]
            for _ in min(usable, wanted)..<wanted { addDisk(to: peer) }
        }
    }

    /// Some disks return within the grace period, and others after it.
    private func unmount(_ disk: SimulatedHolder) {
        guard disk.isMounted else { return }
        note("\(disk.name) is unmounted")
        count(.offlineDisk)
        disk.isMounted = false
        after(random(500...30_000), "disk back") { disk.isMounted = !disk.isDead }
    }

    /// Lasts longer than the lease and the grace period.
    func stopHost(of peer: SimulatedPeer) {
        guard presentPeers.allSatisfy(\.isRunning) else { return }
        for other in presentPeers where hosts[other.machine] == hosts[peer.machine] {
            crash(other, pause: random(20_000...40_000))
        }
    }

    // MARK: Lost files

    private func canEmpty(_ disk: SimulatedHolder) -> Bool {
        let held = truth.holdings(of: disk.id).copies
        return !held.isEmpty && disk.disk.isDirectorySynced && disk.disk.markers.isEmpty
            && disk.open?.store.claims.isEmpty == true && held.allSatisfy { canLose($0.shard) }
    }

    /// Deletes all files. Scrub notices it, or the sweep when the disk returns.
    private func empty(_ disk: SimulatedHolder) {
        note("\(disk.name) is emptied")
        count(.emptiedDisk)
        for copy in disk.disk.files.keys { disk.disk.damage(copy, .deleted) }
        if random(0...2) > 0 { unmount(disk) }
    }

    // MARK: Removal

    func retire(_ disk: SimulatedHolder, isDead: Bool) {
        guard counts[.retiredDisk] < Self.diskChangeLimit, truth.peer(disk.id)?.disk != nil,
            diskErrands.insert(disk.id).inserted
        else { return }
        note("\(disk.name) is \(isDead ? "dead" : "drained")")
        count(.retiredDisk)
        // Its owner may not have seen the attachment yet, and now never will.
        if isDead { (disk.isDead, disk.isMounted, disk.isAttached) = (true, false, true) }
        if !isDead || random(0...1) == 0 {
            anyPeer()?.performPersistently(.disk(.setDraining(disk.id, true))) { _ in }
        }
        remove(disk, attempts: 10)
    }

    /// After the last attempt, the operator keeps a working disk and gives up a dead one.
    private func remove(_ disk: SimulatedHolder, attempts: Int) {
        after(random(1000...6000), "remove a disk") { [unowned self] in
            guard truth.peer(disk.id) != nil, attempts > 0 || disk.isDead else {
                diskErrands.remove(disk.id)
                return
            }
            anyPeer()?.perform(.disk(.remove(disk.id, acceptingLoss: attempts <= 0))) { _ in }
            remove(disk, attempts: attempts - 1)
        }
    }

    // MARK: Merging

    /// Stops a peer without disks, and adds its data directory to another one as a disk.
    private func merge(_ peer: SimulatedPeer) {
        let others = presentPeers.filter { $0 !== peer && !$0.storesShards && $0.isReady }
        guard peer.isReady, peer.storesShards, presentPeers.count > 3,
            errands.isEmpty, canLose(peer), !others.isEmpty
        else { return }
        let target = pick(others)
        note("peer \(peer.number) is merged into peer \(target.number)")
        peer.crash()
        peer.presence = .lost
        peer.member = nil
        errands.formUnion([peer.number, target.number])
        (peer.directory.owner, peer.directory.epoch) = (target, 1)
        target.disks.append(peer.directory)
        awaitMerge(of: peer, into: target)
    }

    private func awaitMerge(of peer: SimulatedPeer, into target: SimulatedPeer) {
        guard truth.member(peer.id) == nil else {
            return after(1000, "merge") { [unowned self] in awaitMerge(of: peer, into: target) }
        }
        count(.mergedPeer)
        errands.subtract([peer.number, target.number])
    }
}

import Multiformats
import Pinset
import ShardStorage

/// Faults, and what an operator does about them.
extension OracleCluster {
    static var faults: [(name: String, weight: Int, run: (inout Self) throws -> Void)] {
        [
            ("disk fails", 3, { try $0.takeDiskOffline() }),
            ("disk returns", 4, { try $0.returnDisk() }),
            ("lose a shard", 2, { $0.loseShard() }),
            ("backup", 5, { $0.backups.append($0.state) }),
            ("finish", 6, { try $0.finishRecovery() }),
        ]
    }

    private mutating func takeDiskOffline() throws {
        guard online.count > 1, let index = pick(disks.indices.filter { disks[$0].isOnline }) else {
            return
        }
        disks[index].isOnline = false
        filled.remove(disks[index].id)
        try require(
            .disk(.setFault(disks[index].id, by: directory.id, DiskFailure(.missing, detail: ""))))
    }

    /// A loss beyond the redundancy, which no recovery undoes and none may extend.
    private mutating func loseShard() {
        guard let shard = pick(state.shards(limit: .max)) else { return }
        let cid = shard.description.cid
        model.lost.insert(cid)
        trace.append("  of \(shard.uses.map(\.upload))")
        for index in disks.indices { disks[index].files[cid] = nil }
        for copy in shard.copies {
            apply(.markDamaged(copy.peer, shard: cid, generation: copy.generation))
        }
    }

    private mutating func returnDisk() throws {
        guard let index = pick(disks.indices.filter { !disks[$0].isOnline }) else { return }
        disks[index].isOnline = true
        try open(index)
    }

    /// The steps of `LocalDisk`.
    private mutating func open(_ index: Int) throws {
        try checkLabel(of: index)
        let disk = disks[index]
        try require(attachment(of: disk))
        try require(.disk(.setFault(disk.id, by: directory.id, nil)))
        if disk.epoch < epoch { disks[index] = try takeIn(disk) }
        let files = disk.files.sorted { $0.key < $1.key }.map {
            FoundFile($0, generation: $1, position: nil)
        }
        try require(.disk(.adopt(disk.id, files.filter { state.wants($0, on: disk.id) })))
    }

    /// `ingest-cli recovery finish` without `--force`, once all disks are back. The state must then
    /// have everything, because the files that it does not list may be deleted.
    private mutating func finishRecovery() throws {
        guard isPending, findingCount == 0, online.count == disks.count,
            allClaims.allSatisfy({ $0.isErased || isReadable($0, besidesLosses: true) }),
            isReadable(state.allDrafts.flatMap(\.writes).map(\.id), besidesLosses: true)
        else { return }
        try checkGuarantees()
        try require(.noteRecoveryFinish)
        trace.append("finished")
    }

    // MARK: Recoveries

    /// Stops the daemon and starts it from a random source, with a random set of disks.
    mutating func crashAndRecover() throws {
        let witnesses =
            epoch == 0 ? Array(disks.indices) : disks.indices.filter { disks[$0].isOnline }
        if chance(40) { outdateDisks() }
        if chance(30) { now = later(days: 3) }
        // Two clusters that run from disjoint disks are an exception to the guarantee.
        let (witness, usesAll) = (pick(witnesses), chance(35))
        for index in disks.indices {
            disks[index].isOnline = index == witness || usesAll || chance(40)
        }
        let seen = disks.indices.filter { disks[$0].isOnline }
        let route = Int.random(in: 0..<3, using: &random)
        if route == 0, let backup = pick(backups) {
            trace.append("start from the backup at \(backup.appliedIndex) with \(seen)")
            directory = try OracleHolder(number: 0)
            try continueOlder(backup, isBackup: true)
        } else if route == 1, let moment = pick(Array(moments.indices)) {
            trace.append(
                "start from the survivor at \(moments[moment].state.appliedIndex) with \(seen)")
            directory = moments[moment].directory
            // It has recorded some later writes, or collected their records.
            for (id, file) in pick(Array(moments[moment...]))?.directory.records.sorted(by: {
                $0.key < $1.key
            }) ?? []
            where chance(80) {
                directory.records[id] = file
            }
            try continueOlder(moments[moment].state, isBackup: false)
        } else {
            if chance(70) { try replaceDataDirectory() }
            let backup = chance(40) ? pick(backups) : nil
            trace.append(
                "recover in place from \(seen) and \(backup?.appliedIndex ?? .beforeFirst)")
            try recoverInPlace(backup: backup)
            if seen.count == disks.count { try checkGuarantees() }
        }
        try start()
    }

    mutating func recoverFromAllDisks() throws {
        for index in disks.indices { disks[index].isOnline = true }
        if chance(70) { try replaceDataDirectory() }
        trace.append("recover in place from all disks")
        try recoverInPlace(backup: chance(30) ? pick(backups) : nil)
    }

    /// All disks but one may lag behind, or have been restored from an old copy.
    private mutating func outdateDisks() {
        let steady = disks.indices.filter { index in
            disks[index].isOnline && moments.allSatisfy { $0.disks[index].isOnline }
        }
        guard let current = pick(steady) else { return }
        for index in steady where index != current {
            guard chance(60), let moment = pick(chance(50) ? moments : moments.suffix(4)) else {
                continue
            }
            let old = moment.disks[index]
            let kind = Int.random(in: 0..<4, using: &random)
            trace.append("disk \(index) returns to \(moment.state.appliedIndex) in way \(kind)")
            if kind != 0 { disks[index].records = old.records }
            if kind != 1 { disks[index].facts = old.facts }
            if kind == 3 {
                let others = disks[current].files
                disks[index].files = disks[index].files.filter { others[$0.key] == nil }
                    .merging(old.files) { own, _ in own }
            }
        }
    }

    private mutating func start() throws {
        var rows: [StateRow] = []
        state.forEachRow { rows.append($0) }
        state = try PinsetState(rows: rows)
        if let finding = state.checkInvariants().first { throw OracleFailure(finding) }
        (findingCount, filled, moments) = (0, [], [])
        for file in directory.records.sorted(by: { $0.key < $1.key }).map(\.value) {
            directory.keep(file)
        }
        try require(membership(with: [])[0])
        try require(.activateVersion(ClusterVersion.newest, members: [directory.id]))
        directory = try takeIn(directory)
        for index in disks.indices.shuffled(using: &random) {
            if disks[index].isOnline {
                try open(index)
            } else if state.peer(disks[index].id) != nil {
                try require(
                    .disk(
                        .setFault(
                            disks[index].id, by: directory.id, DiskFailure(.missing, detail: ""))))
            }
        }
    }
}

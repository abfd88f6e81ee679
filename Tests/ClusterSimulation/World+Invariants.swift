import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Safety: what must hold at every moment. `truth` is the state after the whole log.
extension World {
    /// Checks what a command changed, and periodically everything.
    func checkTruth(after changes: ChangeSet, since before: [PeerRecord]) {
        for member in truth.holders {
            let taken = member.usedByteCount + member.reservedByteCount
            let old = before.first { $0.peer == member.peer }
            if taken > member.capacityByteCount + truth.reserveByteCount(of: member), let old,
                taken > old.usedByteCount + old.reservedByteCount
            {
                report("the reservations of peer \(member.name) exceed its capacity")
            }
        }
        for shard in changes.shards.sorted() { checkFiles(ofShard: shard) }
        if !changes.roots.isEmpty || !changes.layouts.isEmpty { checkRoots() }
        if log.count.isMultiple(of: 32) { checkEverything() }
    }

    func checkEverything() {
        for violation in truth.checkInvariants().sorted() { report("invalid state: \(violation)") }
        truth.holders.compactMap { holder($0.peer) }.forEach(checkFiles(on:))
        checkRoots()
        checkHealthyRootsAreProtected()
    }

    /// Peers that applied the same commands have the same state.
    func checkState(of peer: SimulatedPeer) {
        guard peer.state.appliedIndex == truth.appliedIndex else { return }
        if truthDigest.index != truth.appliedIndex {
            truthDigest = (truth.appliedIndex, truth.digest())
        }
        if peer.state.digest() != truthDigest.value {
            report("the state of peer \(peer.number) differs at log index \(truth.appliedIndex)")
        }
    }

    // MARK: Files

    func checkFiles(on holder: SimulatedHolder) {
        for held in truth.holdings(of: holder.id).copies where held.isGood {
            checkListed(ShardCopyID(shard: held.shard, generation: held.generation), on: holder)
        }
    }

    func checkFiles(ofShard cid: CID) {
        guard let record = truth.shard(cid) else { return }
        for copy in record.copies where copy.isGood {
            guard let holder = holder(copy.peer) else { continue }
            checkListed(ShardCopyID(shard: cid, generation: copy.generation), on: holder)
        }
        checkFragmentsAreOnDistinctHolders(of: record)
        for shard in unrecoverableShards(among: [cid])
        where !givenUp.contains(shard) && truth.isNeededByRoot(shard) {
            report("shard \(shard) cannot be recovered from its listed files")
        }
    }

    func checkIsDurable(_ drop: DroppedShard, on holder: SimulatedHolder) {
        for file in holder.disk.restorableFiles
        where file.shard == drop.shard && file.generation < drop.generation {
            report("a power cut would undo the drop of \(file.shard) on \(holder.name)")
        }
    }

    private func checkListed(_ copy: ShardCopyID, on holder: SimulatedHolder) {
        var name: String { "\(copy.shard).\(copy.generation) on \(holder.name)" }
        if holder.disk.vanished.contains(copy) { return }
        guard let file = holder.disk.files[copy] else {
            return report("listed file is missing: \(name)")
        }
        if !file.isCorrect { report("listed file has wrong bytes: \(name)") }
        if !holder.disk.isDurable(copy) { report("listed file is not durable: \(name)") }
    }

    // MARK: Redundancy

    /// The holders on which a listed file really is intact.
    func intactHolders(of cid: CID) -> [SimulatedHolder] {
        (truth.shard(cid)?.copies ?? []).compactMap { copy in
            let holder = holder(copy.peer)
            let file = holder?.disk.files[ShardCopyID(shard: cid, generation: copy.generation)]
            return file?.isIntact == true ? holder : nil
        }
    }

    /// The number of lost files that make a shard unreadable, according to the disks.
    func strength(of shard: ShardRecord) -> Int {
        shard.codings.reduce(intactHolders(of: shard.description.cid).count) { best, coding in
            let intact = coding.fragments.count { !intactHolders(of: $0).isEmpty }
            return max(best, intact - coding.scheme.dataCount + 1)
        }
    }

    /// - Parameter files: Shards, or fragments that stand for their shards.
    func unrecoverableShards(among files: some Sequence<CID>) -> [CID] {
        files.map { truth.shard($0)?.fragmentOf?.shard ?? $0 }.filter { cid in
            truth.shard(cid).map { strength(of: $0) } == 0
        }
    }

    // MARK: Roots

    func blocks(ofRoot root: CID) -> [Block] {
        let added = (scenario.datasets + scenario.trialDatasets).first { $0.root == root }
        return added?.blocks ?? edits.dataset.blocks[root] ?? []
    }

    /// Every pinned or restorable root is recorded, and each of its layouts is complete.
    private func checkRoots() {
        edits.checkWrites()
        for root in truth.savedPins.map(\.record.root) {
            let uploads = truth.contentUploads(of: root)
            let layers = uploads.flatMap { truth.layers(of: $0) }
            if layouts[root]?.uploads != layers { layouts[root] = (layers, truth.appliedIndex) }
            if !unacknowledgedRoots.contains(root),
                !peers.contains(where: { $0.disk.rootRecords.values.contains(root) })
            {
                report("no peer has a record of root \(root)")
            }
            for upload in uploads { checkLayout(upload, of: root) }
        }
    }

    private func checkLayout(_ layout: UploadID, of root: CID) {
        let shards = truth.shards(ofUpload: layout).map(\.description.cid)
        let stored = shards.flatMap { content.blocks(of: $0) }
        let locations = locations(in: layout)
        for block in blocks(ofRoot: root) where locations[block] == nil {
            guard stored.contains(block) else { return report("root \(root) lacks a block") }
            return report("the index of root \(root) has a wrong location")
        }
    }

    /// A read may lose a file only if its root has been stored elsewhere meanwhile.
    func checkCanRelocate(_ read: SimulatedStore.Read) {
        if let since = layouts[read.root]?.since, since > read.index { return }
        report("a file was deleted during a read of its root")
    }

    // MARK: Uploads

    func checkCommitted(_ upload: UploadID, root: CID, of dataset: Dataset) {
        guard root == dataset.root else { return report("a client received a wrong root") }
        if case .committed(root, _) = truth.upload(upload)?.phase { return }
        report("a client received a root that is not committed")
    }

    func checkIsReserved(_ fileByteCount: Int, at place: Place) {
        guard let upload = unsealedUpload(at: place) else { return }
        let needed =
            upload.options.policy.erasure?.largestFragmentByteCount(shardByteCount: fileByteCount)
            ?? fileByteCount
        if needed > truth.reservation(place.upload, number: place.number)?.byteCount ?? 0 {
            report("shard \(place.number) of upload \(place.upload) exceeds its reservation")
        }
    }

    /// The staged file of a resumable upload is missing or short.
    func checkMayDiscard(_ place: Place) {
        guard unsealedUpload(at: place) != nil else { return }
        report("shard \(place.number) of upload \(place.upload) lost acknowledged bytes")
    }

    private func unsealedUpload(at place: Place) -> UploadRecord? {
        guard let upload = truth.upload(place.upload), upload.isWritable,
            truth.sealedShard(place.upload, number: place.number) == nil
        else { return nil }
        return upload
    }
}

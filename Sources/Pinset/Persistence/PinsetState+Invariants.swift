import Multiformats
import ShardPlanner

/// The state's laws, recomputed from scratch.
extension PinsetState {
    /// A sentence for every law that does not hold; empty for a sound state.
    ///
    /// It looks at everything: for tests and for verifying a snapshot, not for every command. That
    /// no command raises used and reserved bytes above a capacity cannot be seen from one state,
    /// because a capacity may shrink; tests compare states before and after a command.
    package func checkInvariants() -> [String] {
        [
            memberFindings(), shardFindings(), uploadFindings(), rootFindings(), dropFindings(),
            fragmentFindings(), placementFindings(), catalogFindings(), stackFindings(),
        ].flatMap { $0 }
    }

    private func memberFindings() -> [String] {
        var findings: [String] = []
        var reserved: [PeerID: Int] = [:]
        for manifest in manifests.values {
            for case .reserved(let reservation) in manifest.entries {
                for peer in reservation.peers {
                    reserved[peer, default: 0].addClamping(reservation.byteCount)
                }
            }
        }
        var copies: [PeerID: (count: Int, byteCount: Int)] = [:]
        for (_, shard) in shards {
            for copy in shard.copies {
                copies[copy.peer, default: (0, 0)].count += 1
                copies[copy.peer, default: (0, 0)].byteCount.addClamping(copy.fileByteCount)
            }
        }
        findings += holderTable.findings
        for peer in Set(reserved.keys).union(copies.keys).sorted() where peers[peer] == nil {
            findings.append("peer \(peer) has shards or reservations but is not a member")
        }
        for record in allRecords {
            if member(record.owner).map({ !$0.isUp && record.isUp }) ?? true {
                findings.append("disk \(record.peer) has no owner, or is up without it")
            }
            if !record.storesShards, record.copyCount + record.reservedByteCount > 0 {
                findings.append("peer \(record.peer) stores no shards but has some")
            }
            let held = copies[record.peer] ?? (0, 0)
            let pending = (drops[record.peer] ?? [:]).values.flatMap(\.pending)
            let counted = (
                held.count, held.byteCount, reserved[record.peer] ?? 0,
                pending.reduce(into: 0) { $0.addClamping($1.fileByteCount) }
            )
            let recorded = (
                record.copyCount, record.copiesByteCount, record.reservedByteCount,
                record.droppingByteCount
            )
            if counted != recorded {
                findings.append("peer \(record.peer) is recorded as \(recorded), has \(counted)")
            }
        }
        return findings
    }

    private func shardFindings() -> [String] {
        var findings: [String] = []
        var uses: [CID: Set<ShardUse>] = [:]
        for (id, manifest) in manifests {
            for (number, entry) in manifest.entries.enumerated() {
                guard case .sealed(let cid) = entry else { continue }
                uses[cid, default: []].insert(ShardUse(upload: id, number: number))
            }
        }
        for cid in Set(uses.keys).subtracting(shards.keys).sorted() {
            findings.append("shard \(cid) is referenced but missing")
        }
        for (cid, shard) in shards {
            let expected = uses[cid] ?? []
            if expected.isEmpty, shard.fragmentOf == nil {
                findings.append("shard \(cid) is unreferenced")
            }
            if Set(shard.uses) != expected || shard.uses.count != expected.count {
                findings.append("shard \(cid) has the wrong list of uses")
            }
            if shard.redundancy != strictestRedundancy(of: shard) {
                findings.append("shard \(cid) does not have its strictest policy")
            }
            let holders = shard.copies.map(\.peer)
            if holders != Set(holders).sorted() {
                findings.append("shard \(cid) has unsorted or duplicate replicas")
            }
            for copy in shard.copies {
                let range = (copy.generation + 1)...max(copy.generation + 1, lastGeneration)
                if let next = copy.replacementGeneration, !range.contains(next) {
                    findings.append("a corrupt replica of \(cid) has no later generation")
                }
            }
        }
        return findings.sorted()
    }

    private func fragmentFindings() -> [String] {
        var findings: [String] = []
        for (cid, shard) in shards {
            if let position = shard.fragmentOf {
                let listed = shards[position.shard]?.coding(position.code)?.fragments[
                    position.number]
                if listed != cid || !shard.uses.isEmpty {
                    findings.append("fragment \(cid) does not belong to exactly one shard")
                }
            }
            for coding in shard.codings {
                let files = fragments(of: coding)
                if files.count != coding.scheme.fragmentCount {
                    findings.append("shard \(cid) lacks the record of a fragment")
                }
                let holders = files.flatMap(\.copies).map(\.peer)
                if Set(holders).count != holders.count {
                    findings.append("a peer holds two fragments of shard \(cid)")
                }
            }
        }
        return findings.sorted()
    }

    private func placementFindings() -> [String] {
        var expected = PlacementIndex()
        expected.setSites(holders.map(\.site), in: declaredFailureDomain, rankedBy: ranking)
        for number in shards.numbers {
            guard let shard = shards[shards.description(of: number).cid] else { continue }
            let group = expected.group(
                at: placement(of: shard), fileByteCount: shard.description.fileByteCount)
            expected.insert(shard.description, number: number, uses: shard.uses, into: group)
        }
        return placements.hasSameContent(as: expected) ? [] : ["the placement index is outdated"]
    }

    private func uploadFindings() -> [String] {
        var findings = uploadTable.findings
        for upload in uploads.values {
            let manifest = manifests[upload.id]
            if upload.isOpen, manifest == nil || manifest?.root != nil {
                findings.append("open upload \(upload.id) has no manifest of its own")
            }
            if let next = upload.successor,
                !openUploads.contains(next)
                    || uploads[next]?.predecessors.contains(upload.id) != true
            {
                findings.append("upload \(upload.id) has outlived its successor")
            }
            if upload.isOpen, let leader = upload.leader, !openUploads.contains(leader) {
                findings.append("stream \(upload.id) has outlived its leader")
            }
        }
        var rootOfLayout: [UploadID: CID] = [:]
        for root in Array(roots.values) + removedRoots.values.map(\.record) {
            for upload in root.uploads where stacks[upload] == nil {
                rootOfLayout[upload] = root.root
                if manifests[upload]?.policy != root.options.policy {
                    findings.append("root \(root.root) has a layout with a different policy")
                }
            }
            for layout in root.retained
            where shardCIDs(ofUpload: layout.upload).count != layout.shardCount {
                findings.append("root \(root.root) has an incomplete retained layout")
            }
        }
        for (id, manifest) in manifests where uploads[id]?.isOpen != true {
            switch manifest.owner {
            case .layout(let layout)
            where indexes[layout]?.upload == id && manifests[layout] != nil: continue
            case .base where detached.contains(id) && isReferenced(id): continue
            case .releasing where detached.contains(id): continue
            default: break
            }
            guard let root = manifest.root, rootOfLayout[id] == root else {
                findings.append("finished upload \(id) still has shards")
                continue
            }
            let isSealed = manifest.entries.allSatisfy {
                if case .sealed = $0 { true } else { false }
            }
            if !isSealed { findings.append("root \(root) has a shard that is not sealed") }
        }
        return findings.sorted()
    }

    private func rootFindings() -> [String] {
        var findings = rootTable.findings
        for root in roots.values {
            guard self.root(ofLayout: root.upload) == root.root else {
                findings.append("root \(root.root) has no shards")
                continue
            }
            let cids = shardCIDs(ofUpload: root.upload)
            if cids.count != root.shardCount {
                findings.append("root \(root.root) has \(cids.count) of \(root.shardCount) shards")
            }
            if (try? ListNode.root(of: cids)) != root.clusterDAG {  // too many links: not equal
                findings.append(
                    "root \(root.root) has a cluster DAG that does not match its shards")
            }
        }
        return findings.sorted()
    }

    private func stackFindings() -> [String] {
        let expected = stacksOfRows
        var findings = expected.count == stacks.count ? [] : ["a stack has no root or draft"]
        var users: [UploadID: Set<UploadID>] = [:]
        for (id, stack) in expected {
            for layer in stack.layers { users[layer, default: []].insert(id) }
            let cids = shardCIDs(ofUpload: id)
            if stacks[id]?.layers != stack.layers || stacks[id]?.terms != stack.terms
                || Set(cids).count != cids.count
                || Set(cids) != Set(stack.layers.flatMap(shardCIDs(ofUpload:)))
            {
                findings.append("stack \(id) does not match its layers")
            }
        }
        for id in Set(users.keys).union(manifests.keys)
        where manifests[id]?.stacks.ids != users[id] ?? []
            || isInStack(id) && layer(id)?.root == nil
        {
            findings.append("layer \(id) does not match its stacks")
        }
        for draft in allDrafts where dataset(draft.id.dataset) == nil {
            findings.append("draft '\(draft.id.name)' has no dataset")
        }
        return findings.sorted()
    }

    private func dropFindings() -> [String] {
        var findings = dropTable.findings
        for (peer, records) in drops {
            for (cid, record) in records {
                let copy = shards[cid]?.copy(on: peer)
                if let copy, copy.generation < record.generation {
                    findings.append("the replica of \(cid) on \(peer) is older than its drop")
                }
            }
        }
        return findings.sorted()
    }
}

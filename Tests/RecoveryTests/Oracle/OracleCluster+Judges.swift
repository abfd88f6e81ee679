import Multiformats
import Pinset
import ShardPlanner

/// The requirements on a state that has seen all disks.
extension OracleCluster {
    func checkGuarantees() throws {
        for (id, version) in model.versions.sorted(by: { $0.key < $1.key }) {
            try check(state.claim(id), against: version, named: "claim \(id.rawValue)")
        }
        try checkWrites()
        // Without its index, reading one file of a layer scans all of its shards.
        for (layer, file) in model.indexes.sorted(by: { $0.key < $1.key })
        where state.hasCommittedLayer(layer) && disks.contains(where: { $0.files[file] != nil }) {
            try expect(hasIndex(layer), "layer \(layer) has lost its index: \(describe([layer]))")
        }
        let ends = try disks.flatMap { $0.facts.all(.token) }.map(TokenEnd.init)
        for digest in model.revoked {
            try expect(ends.contains(TokenEnd(digest: digest, end: .zero)), "a revocation is lost")
        }
        let quota = state.owner(named: "lab")?.quotaByteCount
        try expect(
            model.quota == nil || quota == model.quota,
            "the quota is \(quota ?? 0), not \(model.quota ?? 0)")
    }

    private func check(_ found: Claim?, against version: OracleModel.Version, named name: String)
        throws
    {
        let claim = found?.isErased == true ? nil : found
        guard let last = version.fates.last else { return }
        // A change on one side of a recovery beats a removal on the other.
        let isContested = version.fates.dropFirst().contains {
            $0.fate == .wanted && $0.epoch != last.epoch
        }
        let wasDeleted = version.fates.contains { $0.fate == .deleted }
        switch last.fate {
        case .wanted: try expect(claim?.isLive == true, "\(name) is not live")
        case .removed:
            try expect(claim != nil || wasDeleted, "\(name) cannot be restored")
            try expect(claim?.isLive != true || isContested, "\(name) was removed and is live")
        case .deleted:
            try expect(claim == nil || isContested, "\(name) was deleted and has returned")
        }
        if let lock = version.lock, lock.end > now {
            try expect(claim?.lockedUntil ?? .zero >= lock.end, "\(name) has lost its lock")
            try expect(
                claim?.options.policy.replicationMax ?? 0 >= lock.replicaCount,
                "\(name) is locked and has lost redundancy")
        }
        guard let claim, last.fate != .deleted else { return }
        try expect(
            claim.root == version.root && isReadable(claim, besidesLosses: true),
            "\(name) is unreadable: \(describe((state.storedRoot(claim.root)?.uploads ?? []) + claim.attributeLayers))"
        )
        if wasDeleted { return }
        try expect(
            claim.options.policy.replicationMax >= version.replicaCount,
            "\(name) has lost redundancy")
        try expect(
            OracleModel.tags(of: claim).isSuperset(of: version.tags), "\(name) has lost a tag")
        try expect(
            claim.version == nil || claim.currentAttributes?.id == version.attributes,
            "\(name) has other attributes")
    }

    private func checkWrites() throws {
        let present = model.writes(in: state.allDrafts)
        // Two epochs may have merged overlapping ranges, and then both are needed.
        for draft in state.allDrafts {
            let parts = draft.writes.map { Set(model.contents[$0.run] ?? []) }
            try expect(
                parts.allSatisfy { part in parts.count(where: part.isSubset) == 1 },
                "\(draft.id) has a write twice")
        }
        for run in model.contents.values.filter({ $0.count == 1 }).joined().sorted() {
            try expect(model.ended.contains(run) || present.contains(run), "write \(run) is lost")
        }
        // A merged write cannot be divided, so it stays for the sake of any of its parts.
        for write in state.allDrafts.flatMap(\.writes) {
            let isEnded = model.contents[write.run]?.allSatisfy(model.ended.contains) == true
            try expect(!isEnded, "write \(write.sequence) had ended and has returned")
            try expect(
                isReadable([write.id], besidesLosses: true),
                "write \(write.sequence) is unreadable: \(describe([write.id]))"
            )
        }
    }

    /// One line for each dataset, claim and draft, without what background jobs and outages change.
    func catalog(of state: PinsetState) -> [String] {
        let datasets = state.datasets(limit: .max).map { dataset in
            var policy = dataset.policy
            if model.suspended.contains(dataset.id) { policy.retention = Retention() }
            return
                "\(dataset.id) \(dataset.name) \(dataset.lastNumber) \(dataset.isRemoved) \(policy) "
                + origin(of: policy.redundancy)
        }
        let claims = state.savedPins.flatMap { state.claims(on: $0.record.root) }.map { claim in
            let lock = claim.lockedUntil.flatMap { $0 > now ? $0.millisecondsSinceEpoch : nil }
            return "\(claim.id) \(claim.reference) \(claim.root) \(claim.isLive) \(lock ?? 0) "
                + "\(claim.version?.tags ?? []) \(claim.options.policy.redundancy) "
                + "\(origin(of: claim.options.policy.redundancy)) "
                + "\(claim.currentAttributes?.id.description ?? "")"
        }
        let drafts = state.allDrafts.map { "\($0.id) \(model.writes(in: [$0]))" }
        return datasets + claims + drafts
    }

    /// The description of a redundancy omits this.
    private func origin(of redundancy: Redundancy?) -> String {
        redundancy?.isAutomatic == true ? "automatic" : "chosen"
    }

    /// Housekeeping protects all that is automatic, which includes every single replica of an older
    /// release, and changes nothing that a user has chosen.
    mutating func checkAdaptation() throws {
        let before = allClaims
        try require(.activateVersion(ClusterVersion.newest, members: [directory.id]))
        try adaptRedundancy()
        for (old, new) in zip(before, allClaims) {
            let (had, has) = (old.options.policy.redundancy, new.options.policy.redundancy)
            try expect(
                had.isAutomatic ? has.isAutomatic && has.maximumFactor > 1 : has == had,
                "claim \(old.id.rawValue) had \(had), and has \(has) after housekeeping")
        }
    }

    func checkCatalog(equals truth: PinsetState) throws {
        let (found, expected) = (Set(catalog(of: state)), Set(catalog(of: truth)))
        try expect(
            found == expected,
            "the catalog has \(found.subtracting(expected)) for \(expected.subtracting(found))")
    }

    /// For each layer, its shards and then its index: the disks that have the file, and that the state lists.
    private func describe(_ ids: [UploadID]) -> String {
        func places(_ cid: CID) -> String {
            let present = disks.indices.filter { disks[$0].files[cid] != nil }
            let listed = disks.indices.filter { state.shard(cid)?.copy(on: disks[$0].id) != nil }
            return "\(model.lost.contains(cid) ? "lost " : "")\(present)/\(listed)"
        }
        return ids.map { id in
            (state.holder(id)?.layers ?? [id]).map { layer in
                let files =
                    state.shardCIDs(ofUpload: layer) + [model.indexes[layer]].compactMap(\.self)
                return "\(layer) " + files.map(places).joined(separator: " ")
            }.joined(separator: ", ")
        }.joined(separator: "; ")
    }

    private func expect(_ condition: Bool, _ failure: @autoclosure () -> String) throws {
        if !condition { throw OracleFailure(failure()) }
    }
}

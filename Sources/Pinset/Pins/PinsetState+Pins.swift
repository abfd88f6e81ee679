import Multiformats
import ShardPlanner

/// The pins that the visible roots amount to, as ipfs-cluster would list them.
extension PinsetState {
    /// Pins of the given types in order, at most `limit` of them.
    ///
    /// - Parameters:
    ///   - name: Selects as in `versions(named:owner:)`. A selection is listed newest first.
    ///   - owner: Likewise.
    ///   - token: Omits what it may not see.
    ///   - after: The last pin already seen; it need not exist any more.
    ///   - limit: At least 1.
    package func pins(
        of types: Set<PinType> = Set(PinType.allCases), named name: String? = nil,
        owner: String? = nil, seenBy token: TokenRecord? = nil, after: PinCursor? = nil,
        limit: Int = .max
    ) -> PinPage {
        precondition(limit >= 1, "a page has room for a pin")
        var page = PinPage(pins: [], next: nil)
        var last: PinCursor?
        guard !types.subtracting([.pin]).isEmpty else { return page }
        for root in listedRoots(named: name, owner: owner, seenBy: token, from: after?.root) {
            let cid = root.root
            var position = after.map { $0.root == cid ? $0.position + 1 : 0 } ?? 0
            while position < root.shardCount + 2 {
                if !types.contains(.shard), position >= 2 { break }
                if types.contains(pinType(at: position)) {
                    guard page.pins.count < limit else {
                        page.next = last
                        return page
                    }
                    page.pins.append(pin(of: root, at: position))
                    last = PinCursor(root: cid, position: position)
                }
                position += 1
            }
        }
        return page
    }

    private func listedRoots(
        named name: String?, owner: String?, seenBy token: TokenRecord?, from first: CID?
    ) -> AnyIterator<RootRecord> {
        guard name != nil || owner != nil else {
            var cids = rootIndex.all.elements { cid in first.map { cid < $0 } ?? false }
            return AnyIterator {
                while let cid = cids.next() {
                    if let root = self.root(cid, seenBy: token) { return root }
                }
                return nil
            }
        }
        // If the cursor's root is gone, repeat entries rather than skip some.
        func page(from cid: CID?) -> ArraySlice<RootRecord> {
            versions(named: name, owner: owner, seenBy: token, from: cid, limit: 64)[...]
        }
        var pending = page(from: first)
        return AnyIterator {
            guard let current = pending.popFirst() else { return nil }
            if pending.isEmpty { pending = page(from: current.root).dropFirst() }
            return current
        }
    }

    /// The pins of one CID: a root's meta pin, a cluster DAG's pins, or a shard's in each root
    /// that has it. A version 0 root is found by its version 1 CID too, and the other way round.
    package func pins(for cid: CID) -> [PinRecord] {
        var found: [PinRecord] = []
        if let root = root(cid) { found.append(pin(of: root, at: 0)) }
        for parent in rootsOfClusterDAG[cid] ?? [] {
            if let root = roots[parent] { found.append(pin(of: root, at: 1)) }
        }
        let uses = (shards[cid]?.uses ?? []).flatMap { use in
            holders(ofLayer: use.upload).compactMap { id -> (root: RootRecord, number: Int)? in
                let number = stacks[id].map { position(of: use, in: $0) } ?? use.number
                guard let root = rootOfUpload(id), let number else { return nil }
                return (root, number)
            }
        }
        for use in uses.sorted(by: { ($0.root.root, $0.number) < ($1.root.root, $1.number) }) {
            found.append(pin(of: use.root, at: use.number + 2))
        }
        return found
    }

    /// Meta pins of the claims that can be restored, which expire when that ends.
    package var removedPins: [PinRecord] { removedPins(named: nil, owner: nil) }

    /// The parameters are those of `versions`. The pins whose undo window ends first come first.
    package func removedPins(
        named name: String?, owner: String?, seenBy token: TokenRecord? = nil
    ) -> [PinRecord] {
        removedRecords(named: name, owner: owner, seenBy: token)
            .sorted { ($0.end, $0.record.upload) < ($1.end, $1.record.upload) }
            .map { removed in
                var pin = pin(of: removed.record, at: 0)
                pin.expireAt = removed.end
                return pin
            }
    }

    /// The meta pin that a record amounts to.
    package func pin(of root: RootRecord) -> PinRecord { pin(of: root, at: 0) }

    /// The visible root with this CID, whichever version of it is asked for.
    package func root(_ cid: CID) -> RootRecord? {
        if let root = roots[cid] { return root }
        guard cid.codec == .dagPB, cid.hashFunction == .sha2_256, cid.digestByteCount == 32 else {
            return nil
        }
        let other = cid.withDigest {
            CID(
                version: cid.version == .v0 ? .v1 : .v0, codec: .dagPB, hashFunction: .sha2_256,
                digest: $0)
        }
        return roots[other]
    }

    private func pinType(at position: Int) -> PinType {
        position == 0 ? .meta : position == 1 ? .clusterDAG : .shard
    }

    private func pin(of root: RootRecord, at position: Int) -> PinRecord {
        var pin = PinRecord(
            cid: root.root, name: root.options.name, type: pinType(at: position), maxDepth: 0,
            allocations: [], replicationFactorMin: root.options.policy.replicationMin,
            replicationFactorMax: root.options.policy.replicationMax,
            userAllocations: owners(of: root.options.policy.userAllocations), reference: nil,
            shardByteCount: 0, mode: root.options.mode, timestamp: root.pinnedAt,
            expireAt: root.options.expireAt, metadata: root.options.metadata,
            origins: root.options.origins, root: root.root,
            shardLimitByteCount: root.options.shardLimitByteCount,
            erasure: position == 1 ? nil : root.options.policy.erasure)
        switch position {
        case 0:
            pin.reference = root.clusterDAG
        case 1:
            pin.cid = root.clusterDAG
            pin.name += "-clusterDAG"
            pin.reference = root.root
            pin.replicationFactorMin = AllocationPolicy.everywhere
            pin.replicationFactorMax = AllocationPolicy.everywhere
        default:
            let number = position - 2
            guard let shard = self.shard(ofUpload: root.upload, number: number) else { break }
            pin.cid = shard.description.cid
            pin.name += "-shard-\(number)"
            pin.maxDepth = shard.description.depth
            pin.allocations = owners(of: files(of: shard).flatMap(\.copies).map(\.peer)).sorted()
            pin.reference = self.shard(ofUpload: root.upload, number: number - 1)?.description.cid
            pin.shardByteCount = shard.description.payloadByteCount
        }
        return pin
    }

    /// The root that an upload's shards belong to, if it committed and its root still has them.
    package func rootOfUpload(_ id: UploadID) -> RootRecord? {
        guard let cid = root(ofLayout: id), let root = roots[cid], root.upload == id else {
            return nil
        }
        return root
    }
}

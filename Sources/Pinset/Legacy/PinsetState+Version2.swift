import Multiformats
import ShardPlanner

/// Rules that cluster version 3 replaces. They apply until it is active, and to replayed entries.
extension PinsetState {
    /// Whether `dropSurplus` may drop any of a file's copies.
    func hasSurplusInVersion2(_ file: ShardRecord) -> Bool {
        let holders = goodHolders(of: file)
        if holders.count > file.redundancy.targetStrength { return true }
        guard clusterVersion >= 2, let allowed = peersAllowed(for: file),
            allowed.count >= max(1, file.replicationMin)
        else { return false }
        return allowed.isStrictSubset(of: holders)
    }

    /// How a commit would harm an existing pin before version 3, or `nil` if it would not.
    package func harmInVersion2(_ id: UploadID, _ commit: UploadCommit) -> String? {
        // A commit that the state refuses anyway does no harm.
        guard let pin = roots[commit.root], let added = try? rootRecord(id, commit),
            let merged = try? merging(added, into: pin, intent: commit.intent)
        else { return nil }
        if !layouts(of: pin, withBlocksOmittedBy: added.layout).isEmpty {
            return "without losing the other blocks of its CAR"
        }
        let policy = merged.options.policy
        if policy != pin.options.policy, (try? checkIsSatisfiable(policy)) == nil {
            return "with more replicas or fragments than its allocations can hold"
        }
        return nil
    }

    /// Applies the rules of version 3 to existing shards.
    mutating func migrateToVersion3() {
        let restricted = placements.groups {
            $0.redundancy.scheme != nil && $0.demands.contains { !$0.allowed.isEmpty }
        }
        // Uploads that need no repair, and manifests that are being released, state no demand.
        let others = openUploads.union(detached).flatMap { shardCIDs(ofUpload: $0) }
        for cid in Set(restricted.flatMap { Array($0.members) } + others).sorted() {
            updateRedundancy(of: cid)
        }
    }
}

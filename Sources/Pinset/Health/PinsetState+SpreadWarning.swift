import Multiformats
import ShardPlanner

/// Warns a writer whose data shares hosts or zones more than it would with every peer available.
extension PinsetState {
    package func spreadWarning(ofRoot cid: CID) -> String? {
        root(cid).flatMap { spreadWarning(ofLayers: layers(of: $0.upload)) }
    }

    package func spreadWarning(of draft: Draft) -> String? {
        spreadWarning(ofLayers: draft.writes.flatMap(\.layers))
    }

    /// Files on offline holders count, so shards that were stored before an outage cause no warning.
    private func spreadWarning(ofLayers layers: [UploadID]) -> String? {
        let layers = Set(layers)
        let crowded = placements.deviatingGroups(orOn: []).filter { group in
            guard group.placement.kind == .data, group.uses.keys.contains(where: layers.contains)
            else { return false }
            let sites = group.placement.holders.compactMap { peers[$0]?.site }
            return group.placement.demands.contains {
                sites.allSatisfy($0.allows) && isMisplaced(sample(of: group), for: $0, offline: [])
            }
        }
        guard !crowded.isEmpty else { return nil }
        return
            "the data is stored on fewer hosts or zones than usual and survives fewer failures; it "
            + "is degraded until repair spreads it, and `ingest-cli health` shows which servers are "
            + "down or full"
    }
}

import Multiformats
import ShardPlanner

/// Finds the drafts that the loss of a peer affects.
extension PinsetState {
    /// Drafts with a shard on these holders that the others cannot restore, ascending.
    package func drafts(lostWithout holders: Set<PeerID>) -> [DraftID] {
        drafts(in: groups(on: holders, unreadableWithout: holders))
    }

    /// Drafts with a shard on `peer` that the other online peers cannot serve, ascending.
    package func drafts(unreadableWithout peer: PeerID, offline: Set<PeerID>) -> [DraftID] {
        let unreadable = withDisks(offline.union([peer])).union(downPeers)
        return drafts(in: groups(on: withDisks([peer]), unreadableWithout: unreadable))
    }

    /// How messages name a draft, such as `s3 of photos`.
    package func label(of draft: DraftID) -> String {
        "\(draft.name) of \(dataset(draft.dataset)?.name ?? "")"
    }

    /// The drafts with a shard in one of the groups, ascending.
    func drafts(in groups: [PlacementGroup]) -> [DraftID] {
        drafts(withLayerIn: Set(groups.flatMap(\.uses.keys)))
    }

    func drafts(withLayerIn layers: Set<UploadID>) -> [DraftID] {
        let users = layers.compactMap { manifests[$0]?.stacks }.filter { $0.contains(.draft) }
        let found = users.flatMap(\.ids).compactMap { stacks[$0] }.filter {
            $0.terms.kind == .draft
        }
        return Set(found.compactMap(\.draft)).sorted()
    }
}

import Multiformats
import ShardPlanner

/// Finds the drafts that the loss of a peer affects.
extension PinsetState {
    /// Drafts with a shard on `peer` that the other peers cannot restore, ascending.
    package func drafts(lostWithout peer: PeerID) -> [DraftID] {
        drafts(in: groups(on: peer, unreadableWithout: [peer]))
    }

    /// Drafts with a shard on `peer` that the other online peers cannot serve, ascending.
    package func drafts(unreadableWithout peer: PeerID, offline: Set<PeerID>) -> [DraftID] {
        drafts(in: groups(on: peer, unreadableWithout: downPeers.union(offline).union([peer])))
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
        return Set(users.flatMap(\.ids).compactMap { stacks[$0]?.draft }).sorted()
    }
}

import Multiformats
import Pinset
import ShardPlanner

extension Spread {
    /// Adds the recorded holders that a recovery has not seen, because they return or are replaced.
    /// Without them, a code that has met a lock on all servers would seem too weak for it.
    func including(_ recorded: [ClusterFact.Holder]) -> Spread {
        let seen = Dictionary(sites.map { ($0.peer, $0) }) { first, _ in first }
        // A server that has adopted its disks has a new ID.
        let servers = Dictionary(
            recorded.compactMap { holder in seen[holder.id].map { (holder.owner, $0) } }
        ) { first, _ in first }
        let sharedZone = Set(sites.map(\.zone)).count == 1 ? sites.first?.zone : nil
        let unseen = recorded.filter { seen[$0.id] == nil }.map { holder in
            servers[holder.owner].map {
                Site(peer: holder.id, zone: $0.zone, host: $0.host, owner: $0.owner)
            } ?? Site(peer: holder.id, zone: sharedZone, host: nil, owner: holder.owner)
        }
        return unseen.isEmpty ? self : with(sites + unseen)
    }
}

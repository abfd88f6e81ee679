import ClusterCore
import Multiformats
import Pinset
import ShardPlanner

/// Checks that stacks list all their blocks, and that their background jobs complete.
extension World {
    /// The locations of a layout's blocks that a reader finds: those in the stored index of each
    /// layer, or all in a layer that has none. Wrong entries are left out.
    func locations(in layout: UploadID) -> [Block: [CID]] {
        var locations: [Block: [CID]] = [:]
        for layer in truth.layers(of: layout) {
            let index = truth.indexFile(of: layer).map { content.index(in: $0) ?? [:] }
            for shard in truth.shardCIDs(ofUpload: layer) {
                for block in content.blocks(of: shard)
                where index.map({ $0[block] == shard }) ?? true {
                    locations[block, default: []].append(shard)
                }
            }
        }
        return locations
    }

    /// Disconnects a peer that has the only file of a stack's shard, preferably of an unneeded one.
    func provokeOutage() {
        guard isFaulty, presentPeers.allSatisfy(\.reachesLog), truth.downPeers.isEmpty else {
            return
        }
        for stack in truth.allStacks.compactMap(truth.holder) where stack.draft == nil {
            let locations = locations(in: stack.id)
            for peer in presentPeers {
                let shards = truth.shards(ofUpload: stack.id)
                let offline = Set(
                    shards.filter {
                        truth.strength(of: $0, offline: truth.withDisks([peer.id])) == 0
                    }
                    .map(\.description.cid))
                let isNeeded = blocks(ofRoot: stack.root).contains {
                    offline.isSuperset(of: locations[$0] ?? [])
                }
                guard !offline.isEmpty, random(0...(isNeeded ? 40 : 1)) == 0 else { continue }
                peer.reachesLog = false
                return after(SimulatedPeer.leaseTime + 12_000, "log back") {
                    peer.reachesLog = true
                }
            }
        }
    }

    func findUnmergedLayers() -> [String] {
        guard let responsible = truth.firstPeerUp else { return [] }
        var machine = MergeMachine(coordinator: responsible, promptBlockLimit: .max)
        machine.note(nil, in: truth)
        return machine.next(isPeriodic: false, in: truth) == nil ? [] : ["a merge is pending"]
    }

    /// Stacks that list a lost shard although they have another copy of each block.
    func findNeedlesslyUnavailableStacks(lost: Set<CID>) -> [String] {
        truth.allRoots.filter { root in
            guard !root.layout.layers.isEmpty,
                !lost.isDisjoint(with: truth.shardCIDs(ofUpload: root.upload))
            else { return false }
            // A layer is replaced with the help of its stored index.
            let isIndexed = root.layout.layers.allSatisfy { layer in
                lost.isSuperset(of: truth.shardCIDs(ofUpload: layer))
                    || truth.indexFile(of: layer).map { !intactHolders(of: $0).isEmpty } ?? false
            }
            let locations = locations(in: root.upload)
            return isIndexed
                && blocks(ofRoot: root.root).allSatisfy {
                    !lost.isSuperset(of: locations[$0] ?? [])
                }
        }.map { "root \($0.root) lists a lost shard that it does not need" }
    }
}

import Multiformats
import ShardPlanner

/// The holders that can repair a shard or fragment, in the order in which they take over.
package struct RepairLine: Equatable, Sendable {
    package let file: CID
    package let holders: [PeerID]
    /// How many of the first holders would place the file as well as possible.
    package let preferredCount: Int

    package init(file: CID, holders: [PeerID], preferredCount: Int? = nil) {
        self.file = file
        self.holders = holders
        self.preferredCount = preferredCount ?? holders.count
    }
}

/// Work on a shard or fragment, and the holders that can do it.
struct Assignment<Work> {
    let work: Work
    let line: RepairLine
}

extension Assignment: Sendable where Work: Sendable {}

extension PinsetState {
    /// How many of a backlog's most urgent shards the holders divide among themselves at a time.
    static let repairWindow = 512

    /// The shards and fragments of which some holder is storing a new file.
    package var filesBeingRepaired: Set<CID> { Set(activeRepairers.keys) }

    /// The peers that are storing a new file of each shard or fragment.
    var activeRepairers: [CID: Set<PeerID>] {
        allOpenUploads.reduce(into: [:]) { repairers, upload in
            guard case .repair(let cid) = upload.options.purpose else { return }
            repairers[cid, default: []].insert(upload.options.coordinator)
        }
    }

    /// The peers that may pull a new copy of a file, best first.
    ///
    /// A peer that has started keeps its turn, and a corrupt file is replaced in place. Otherwise
    /// the placement rule decides, and then a rendezvous hash weighted by free space: choosing the
    /// emptiest peer would leave the whole backlog to it.
    func pullers(
        of file: ShardRecord, lost: Set<PeerID>, repairers: [CID: Set<PeerID>],
        planned: [PlacementRule.File] = []
    ) -> RepairLine {
        let (cid, allowed) = (file.description.cid, peersAllowed(for: file))
        let taken = Set(planned.map { domain(of: $0.site.peer) })
        let free = peersWithSpace(for: file).filter { !taken.contains(domain(of: $0.peer)) }
        let (rule, eligible) = repairRule(for: file, among: free, lost: lost, planned: planned)
        let best = targets(for: file, under: rule, among: eligible)
        let rendezvous = Rendezvous(upload: UploadID(high: seed(of: file), low: 0), shardNumber: 0)
        func rank(_ member: PeerRecord) -> (Int, Int, Int, UInt128) {
            let weight = UInt128(rendezvous.weight(of: member.peer)) * UInt128(member.freeByteCount)
            let hasStarted = repairers[cid]?.contains(member.peer) == true
            let isHolder = file.copy(on: member.peer) != nil
            return (
                hasStarted ? 1 : 0, isHolder ? 1 : 0, best.contains(member.peer) ? 1 : 0, weight
            )
        }
        let able = eligible.compactMap { peers[$0.peer] }.filter {
            allowed?.contains($0.peer) != false && !lost.contains($0.peer)
        }
        let order = able.map { ($0.peer, rank($0)) }.sorted { $0.1 > $1.1 }.map(\.0)
        let last = order.lastIndex { best.contains($0) }
        return RepairLine(file: cid, holders: order, preferredCount: last.map { $0 + 1 })
    }

    /// The shards of one disk set share a seed, so that they stay together. A disk is in many sets,
    /// so its files are still rebuilt by many others.
    private func seed(of file: ShardRecord) -> UInt64 {
        guard failureDomain == .disk, let scheme = file.fragmentOf?.scheme,
            DiskSets.count(diskCount: placements.sites.count, fileCount: scheme.fragmentCount)
                != nil
        else { return file.description.cid.withDigest { BigEndian.word($0.prefix(8)) } }
        return siblings(of: file).reduce(0) { $0 &+ BigEndian.word($1.peer.publicKey.prefix(8)) }
    }
}

import Multiformats

/// Chooses the disks of a shard among a bounded number of sets (RFC 0032).
///
/// Sets are not stored. Set `n` is what the spread rule picks when the disks are ranked by a
/// rendezvous hash of `n`, weighted by capacity. An unavailable disk is therefore replaced in its own
/// sets, and the others stay as they are. There is no floating point, so all machines decide alike.
package struct DiskSets {
    private struct Disk {
        /// In the peers of the round.
        let index: Int
        let host: Int
        let zone: Int
        let owner: Int
        let seed: UInt64
        /// The capacity is about `weight << weightShift`, so a small change alters no set.
        let weight: UInt64
        let weightShift: Int
        let fill: UInt64
    }

    /// Up to this many combinations of disks need no sets.
    private static let combinationLimit = 2048
    /// How many sets a shard chooses from.
    private static let sampleCount = 8
    /// One percentage point.
    private static let fillTolerance = UInt64(1 << 32) / 100

    private let peers: [PeerCapacity]
    private let preferred: [Int]
    private let setCount: Int
    private var disks: [Disk] = []

    /// The number of sets for shards of `fileCount` files; `nil` if there are few combinations anyway.
    ///
    /// Keeping the disks equally full takes about four sets per disk, and 32 sets that include each
    /// disk. The result is a power of two, so a growing cluster keeps its sets.
    package static func count(diskCount: Int, fileCount: Int) -> Int? {
        guard fileCount >= 2, fileCount < diskCount else { return nil }
        var combinations = 1
        for taken in 0..<min(fileCount, diskCount - fileCount)
        where combinations <= combinationLimit {
            combinations = combinations * (diskCount - taken) / (taken + 1)
        }
        guard combinations > combinationLimit else { return nil }
        var count = 256
        while count < max(4 * diskCount, 32 * diskCount / fileCount) { count *= 2 }
        return count
    }

    /// - Parameters:
    ///   - candidates: The indices of the peers that can take the file.
    ///   - preferred: Those that the per-disk rule picks. Much fuller disks are left out.
    ///   - fill: A candidate's fill with the file, where 2^32 is full.
    init?(peers: [PeerCapacity], candidates: [Int], preferred: [Int], fill: (Int) -> UInt64) {
        guard let count = Self.count(diskCount: peers.count, fileCount: preferred.count),
            let fullest = preferred.map(fill).max()
        else { return nil }
        (self.peers, self.preferred, setCount) = (peers, preferred, count)
        var (hosts, zones, owners) = ([Machine: Int](), [String?: Int](), [PeerID: Int]())
        let seeds = Rendezvous(upload: UploadID(high: 0, low: 0), shardNumber: 0)
        for index in candidates where fill(index) <= fullest + Self.fillTolerance {
            let peer = peers[index]
            let capacity = UInt64(peer.capacityByteCount)
            let shift = max(0, 60 - capacity.leadingZeroBitCount)
            disks.append(
                Disk(
                    index: index, host: Self.number(of: peer.machine, in: &hosts),
                    zone: Self.number(of: peer.zone, in: &zones),
                    owner: Self.number(of: peer.owner, in: &owners),
                    seed: seeds.weight(of: peer.peer), weight: capacity >> shift,
                    weightShift: shift, fill: fill(index)))
        }
    }

    /// The least full of a shard's sample of sets; `nil` if all are more crowded than `preferred`.
    func choice(for shard: Rendezvous, within shares: Shares?) -> [Int]? {
        let sample = (0..<Self.sampleCount).map { draw in
            let set = members(ofSet: shard.draw(draw) % UInt64(setCount), within: shares)
            return (fill: set.reduce(0) { $0 + $1.fill }, draw: draw, indices: set.map(\.index))
        }
        let limit = crowding(of: preferred)
        return sample.sorted { ($0.fill, $0.draw) < ($1.fill, $1.draw) }
            .first { crowding(of: $0.indices) <= limit }?.indices
    }

    private func crowding(of indices: [Int]) -> Crowding {
        Crowding(of: indices.map { peers[$0].site })
    }

    private func members(ofSet number: UInt64, within shares: Shares?) -> [Disk] {
        let salt = Rendezvous.mix(number &+ 1)
        let ranks = disks.map { Self.rank(of: $0, salt: salt) }
        let spread = spreadMembers(by: ranks)
        guard let shares, !shares.areMet(by: spread.map(\.index)) else { return spread }
        let order = disks.indices.sorted { ranks[$0] < ranks[$1] }.map { disks[$0].index }
        return (shares.completing([], from: order) ?? preferred).compactMap { index in
            disks.first { $0.index == index }
        }
    }

    private func spreadMembers(by ranks: [UInt128]) -> [Disk] {
        var rest = Array(disks.indices)
        var onHost = [Int](repeating: 0, count: disks.count)
        var (inZone, onOwner) = (onHost, onHost)
        var members: [Disk] = []
        while members.count < preferred.count {
            var best = (position: 0, crowding: Int.max, rank: UInt128.max)
            for position in rest.indices {
                let (disk, rank) = (disks[rest[position]], ranks[rest[position]])
                // The order of `Crowding`.
                let crowding =
                    onHost[disk.host] << 40 | inZone[disk.zone] << 20 | onOwner[disk.owner]
                if crowding < best.crowding || crowding == best.crowding && rank < best.rank {
                    best = (position, crowding, rank)
                }
            }
            let disk = disks[rest.remove(at: best.position)]
            onHost[disk.host] += 1
            inZone[disk.zone] += 1
            onOwner[disk.owner] += 1
            members.append(disk)
        }
        return members
    }

    /// About -log2(hash) / capacity, so a disk has the lowest rank in proportion to its capacity.
    private static func rank(of disk: Disk, salt: UInt64) -> UInt128 {
        let hash = Rendezvous.mix(disk.seed ^ salt) | 1
        let exponent = UInt64(hash.leadingZeroBitCount + 1)
        let logarithm = (exponent << 32) - ((hash << exponent) >> 32)
        return UInt128(logarithm / disk.weight) << (64 - disk.weightShift)
    }

    private static func number<Key>(of key: Key, in numbers: inout [Key: Int]) -> Int {
        if let known = numbers[key] { return known }
        let next = numbers.count
        numbers[key] = next
        return next
    }
}

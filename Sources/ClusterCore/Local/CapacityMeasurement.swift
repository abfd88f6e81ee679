import Pinset

/// One measurement of a holder's capacity, and what the holder reports of it (RFC 0047).
struct CapacityMeasurement: Sendable {
    /// The most that a holder attributes to unsealed files that it cannot see. If other files have
    /// taken that space, the daemon's own free bytes and the holder's reserve cover it.
    private static let unseenByteLimit = CapacityGauge.ownByteCount / 2

    let gauge: CapacityGauge
    let space: CapacityGauge.Space
    /// As of before `space` was measured.
    let room: CapacityGauge.Room
    /// What spools and SQLite's log may still take.
    let ownByteCount: Int

    /// Too low while files arrive: until it is sealed, a file takes free space and its reservation.
    var byteCount: Int { gauge.capacityByteCount(in: space, beside: room, taking: ownByteCount) }

    /// The capacity that the state should have. The daemon's own shards do not lower the sum of the
    /// capacities on a file system, because uploads rely on the space that was promised.
    ///
    /// - Parameter holders: All holders of the daemon, as of after the measurement.
    func byteCountToReport(for holder: PeerRecord, among holders: [PeerRecord]) -> Int {
        let measured = byteCount
        guard measured < holder.capacityByteCount else { return measured }
        let sealedSpace = spaceWithoutUnsealedFiles(of: holder, among: holders)
        let excess = excessByteCount(of: holder, in: sealedSpace)
        guard excess > 0 else { return holder.capacityByteCount }
        // A write moves capacity to the disks that it uses, and each disk reports at another time.
        // So a holder gives up only its part of what they all promise in excess.
        let others = holders.filter { $0.peer != holder.peer && sharesFileSystem(with: $0) }
        let excesses = [excess] + others.map { excessByteCount(of: $0, in: sealedSpace) }
        let net = excesses.reduce(0) { $0 + Int128($1) }
        let gross = excesses.reduce(0) { $0 + Int128(max(0, $1)) }
        let part = Int(Int128(excess) * max(0, net) / gross)
        return max(measured, holder.capacityByteCount - part)
    }

    private func sharesFileSystem(with holder: PeerRecord) -> Bool {
        guard let disk = holder.disk, disk.fault == nil else { return false }
        return gauge.sharesFileSystem(withDiskAt: disk.path)
    }

    /// An upper bound, which assumes that the reserved files have arrived.
    private func spaceWithoutUnsealedFiles(of holder: PeerRecord, among holders: [PeerRecord])
        -> CapacityGauge.Space
    {
        let writers = space.holderCount > 1 ? holders : [holder]
        let reserved = writers.reduce(0) { $0 + $1.reservedByteCount }
        var sealedSpace = space
        sealedSpace.freeByteCount += min(
            reserved, room.writtenByteCount + space.holderCount * Self.unseenByteLimit)
        return sealedSpace
    }

    /// By how much a holder's capacity in the state exceeds its files and its share of `space`.
    private func excessByteCount(of holder: PeerRecord, in space: CapacityGauge.Space) -> Int {
        var sealed = room
        sealed.usedByteCount = holder.usedByteCount
        sealed.writtenByteCount = 0
        return holder.capacityByteCount
            - gauge.capacityByteCount(in: space, beside: sealed, taking: ownByteCount)
    }
}

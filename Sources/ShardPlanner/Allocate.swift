import Multiformats

/// The rules by which `allocate` decides. The number is part of the replicated state and rises
/// only when every member of a cluster knows the new rules.
package enum AllocationRules {
    /// Compares zones before hosts, which can put two of four replicas on one host without need.
    package static let first = 1
    /// Minimizes `Crowding`.
    package static let hostsFirst = 2
    /// The same in the failure domain `disk`, where the fragments of a shard may share a host.
    /// Among many disks it chooses one of the `DiskSets`.
    package static let sharingHosts = 3
    /// Rules 2 within the `Shares`.
    package static let withShares = 4
    /// Rules 3 within the `Shares`.
    package static let sharingHostsWithShares = 5
    /// Rules 5 with the best tolerance in place of the least crowding. In the failure domain `host`,
    /// the two are the same.
    package static let sharingHostsByTolerance = 6

    /// The highest number that this program knows.
    package static let newest = sharingHostsByTolerance

    package static func failureDomain(of rules: Int) -> FailureDomain {
        rules == sharingHosts || rules >= sharingHostsWithShares ? .disk : .host
    }
}

/// Picks the peers that hold one shard.
///
/// Peers that are down, draining, not allowed or without room are out. Then one copy after the
/// other goes to the host with the fewest copies, then to the zone with the fewest, then to the
/// peer that is least full with the shard; ties go by rendezvous hash. The order of `peers` does
/// not matter, and there is no floating point, so all machines decide alike. Fragments follow the
/// same rules, except that a host gets a second one only in the failure domain `disk`. In rules 6,
/// that placement gives way to one that survives more zones. From rules 4 on, a placement that would
/// strand space gives way to an equally strong one within the `Shares`.
///
/// - Parameter peers: Every holder, each once.
/// - Returns: At least `replicationMin` and at most `replicationMax` peers, kept ones included;
///   for -1 all peers that are up, not draining and allowed.
/// - Throws: `tooFewPeersWithRoom` when fewer than `replicationMin` can take the shard; for -1
///   when one of them all cannot.
package func allocate(
    _ request: AllocationRequest, among peers: [PeerCapacity]
) throws(AllocationError) -> AllocationDecision {
    var round = AllocationRound(request, peers)
    return try round.decide()
}

/// Checks that the copies of `byteCount` bytes fit the free space at all.
///
/// Necessary, not sufficient: the space of one peer is usable for one copy only, but where shard
/// boundaries fall is not considered.
///
/// - Throws: `tooLittleRoom` or, when there are too few peers, `tooFewPeersWithRoom`.
package func checkRoom(
    for byteCount: Int, policy: AllocationPolicy, among peers: [PeerCapacity],
    rulesVersion: Int
) throws(AllocationError) {
    precondition(byteCount >= 1, "an upload of unknown or no length needs no check")
    let anyUpload = UploadID(high: 0, low: 0)
    let smallest = AllocationRequest(
        upload: anyUpload, shardNumber: 0, shardByteCount: 1, policy: policy,
        rulesVersion: rulesVersion)
    let round = AllocationRound(smallest, peers)
    try round.checkEnoughPeers()
    if let scheme = policy.erasure {
        return try checkRoom(forFragments: (byteCount - 1) / scheme.dataCount + 1, in: round)
    }
    let usable = round.candidates.reduce(UInt128(0)) {
        $0 + UInt128(min(round.peers[$1].freeByteCount, byteCount))
    }
    guard usable >= UInt128(round.required) * UInt128(byteCount) else {
        throw .tooLittleRoom(
            neededByteCount: byteCount, copies: round.required,
            freeByteCount: Int(clamping: usable))
    }
}

/// - Parameter byteCount: The size of one fragment of every shard, which is the most a host stores.
private func checkRoom(
    forFragments byteCount: Int, in round: AllocationRound
) throws(AllocationError) {
    var free: [Machine: UInt128] = [:]
    for index in round.candidates {
        free[round.domain(of: index), default: 0] += UInt128(round.peers[index].freeByteCount)
    }
    let usable = free.values.reduce(UInt128(0)) { $0 + min($1, UInt128(byteCount)) }
    guard usable >= UInt128(round.required) * UInt128(byteCount) else {
        throw .tooLittleRoom(
            neededByteCount: byteCount, copies: round.required, freeByteCount: Int(clamping: usable)
        )
    }
}

import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

extension PeerDocument {
    init(
        _ member: PeerRecord, _ sign: LifeSign?, members: [PeerRecord], in state: PinsetState
    ) {
        let record = state.summary(of: member)
        self.init(
            id: record.peer.description, peername: record.name, version: Version.text,
            addresses: record.addresses.map(Self.multiaddress),
            clusterPeers: members.map(\.peer.description),
            storage: .init(
                capacityBytes: UInt64(record.capacityByteCount),
                usedBytes: UInt64(record.usedByteCount),
                reservedBytes: UInt64(record.reservedByteCount),
                headroomBytes: sign?.headroomByteCount.map(UInt64.init(clamping:)),
                zone: record.zone, host: record.host, state: record.stateName))
        if member.isDemoted { isDemoted = true }
        maintenanceUntil = member.maintenanceEnd.map {
            WallTime(milliseconds: $0.millisecondsSinceEpoch)
        }
        let holders = state.holders(of: member.peer)
        if holders.map(\.peer) != [member.peer] { storage?.disks = holders.count }
        let failed = holders.filter { $0.disk?.fault != nil }
        guard !failed.isEmpty else { return }
        storage?.failedDisks = failed.count
        storage?.unavailableBytes = UInt64(
            clamping: failed.reduce(Int128(0)) { $0 + Int128($1.freeByteCount) })
    }

    /// HOST:PORT as ipfs-cluster's clients read it.
    private static func multiaddress(_ address: String) -> String {
        guard let colon = address.lastIndex(of: ":") else { return address }
        let host = address[..<colon].filter { !"[]".contains($0) }
        let kind =
            host.contains(":")
            ? "ip6" : host.allSatisfy { $0.isNumber || $0 == "." } ? "ip4" : "dns"
        return "/\(kind)/\(host)/tcp/\(address[address.index(after: colon)...])"
    }
}

extension PeerRecord {
    /// As the API calls it.
    var stateName: String { status != .up ? "down" : isDraining ? "draining" : "up" }
}

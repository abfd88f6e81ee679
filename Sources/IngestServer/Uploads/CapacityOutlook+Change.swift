import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

/// Applies the hardware changes of a plan.
extension CapacityOutlook {
    private static let addedDiskLimit = 2000
    private static let diskByteLimit = 1 << 50

    mutating func apply(_ change: ClusterChange) throws {
        let removed = try (change.without ?? []).flatMap { name -> [PeerID] in
            let found = disks.filter {
                isOnServer(name, $0) || names[$0.peer] == name || "\($0.peer)" == name
            }
            guard found.isEmpty else { return found.map(\.peer) }
            throw Problem(
                .badParameter,
                "no server or disk is named '\(name.prefix(200))'; the servers are \(CapacityDocument.list(servers.map(\.name)))"
            )
        }
        var remainingCount = Self.addedDiskLimit
        for added in change.add ?? [] {
            guard added.count > 0, added.count <= remainingCount,
                (1...Self.diskByteLimit).contains(added.bytes)
            else {
                throw Problem(
                    .badParameter,
                    "a plan can add up to \(Self.addedDiskLimit) disks of up to 1 PiB each")
            }
            remainingCount -= added.count
            try add(added)
        }
        guard !removed.isEmpty else { return }
        remove(Set(removed))
        guard settle() else {
            throw Problem(
                .conflict,
                "the stored data would not fit on the remaining disks with its redundancy")
        }
    }

    private func isOnServer(_ name: String, _ disk: PeerCapacity) -> Bool {
        disk.host == name || names[disk.owner] == name || "\(disk.owner)" == name
    }

    private mutating func add(_ added: ClusterChange.Disks) throws {
        func newID() throws -> PeerID {
            try PeerID(publicKey: (0..<32).map { _ in .random(in: 0...255) })
        }
        let zones = Set(disks.map(\.zone))
        let existing = disks.first { isOnServer(added.server, $0) }
        guard existing != nil || added.zone != nil || zones.count <= 1 else {
            throw Problem(
                .badParameter,
                "the new server '\(added.server.prefix(200))' needs a zone, as in NAME=12x24TB@ZONE"
            )
        }
        let model =
            try existing
            ?? PeerCapacity(
                peer: newID(), capacityByteCount: 0, zone: added.zone ?? disks.first?.zone,
                host: added.server)
        for _ in 0..<added.count {
            add(
                PeerCapacity(
                    peer: try newID(), capacityByteCount: added.bytes, zone: model.zone,
                    host: model.host, owner: model.owner),
                to: added.server)
        }
    }
}

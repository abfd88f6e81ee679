import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

/// Applies the hardware changes of a plan.
extension CapacityOutlook {
    private static let addedDiskLimit = 2000
    private static let diskByteLimit = 1 << 50

    /// Also assumes the moves that follow from it.
    mutating func apply(_ change: ClusterChange) throws {
        let removed = Set(try (change.without ?? []).flatMap { try holders(named: $0) })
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
        remove(removed)
        settle(adapts: change != ClusterChange())
        guard !removed.isEmpty else { return }
        switch moves.obstacle {
        case .space:
            throw Problem(
                .conflict,
                "the stored data would not fit on the remaining disks with its redundancy")
        case .margin:
            throw Problem(
                .conflict,
                "the drain would stall, because it fills the remaining disks only to 90 %; "
                    + "add disks to the plan, or delete data")
        case .protection, nil: break
        }
    }

    private func holders(named given: String) throws -> [PeerID] {
        let name = TextFile.trimmed(given)
        let found = disks.filter { isOnServer(name, $0) || isNamed(name, $0) }
        guard found.isEmpty else { return found.map(\.peer) }
        throw Problem(
            .badParameter,
            "no server or disk is named '\(name.prefix(200))'; the servers are "
                + CapacityDocument.list(servers.map(\.name)))
    }

    private func isNamed(_ name: String, _ disk: PeerCapacity) -> Bool {
        names[disk.peer] == name || "\(disk.peer)" == name
    }

    private func isOnServer(_ name: String, _ disk: PeerCapacity) -> Bool {
        disk.host == name || names[disk.owner] == name || "\(disk.owner)" == name
    }

    private mutating func add(_ added: ClusterChange.Disks) throws {
        func newID() throws -> PeerID {
            try PeerID(publicKey: (0..<32).map { _ in .random(in: 0...255) })
        }
        let server = TextFile.trimmed(added.server)
        let zone = added.zone.map { TextFile.trimmed($0) }
        let model: PeerCapacity
        if let existing = disks.first(where: { isOnServer(server, $0) }) {
            try check(zone: zone, of: existing, named: server)
            model = existing
        } else {
            try checkNew(server: server, zone: zone)
            model = PeerCapacity(
                peer: try newID(), capacityByteCount: 0, zone: zone ?? disks.first?.zone,
                host: server)
        }
        for _ in 0..<added.count {
            add(
                PeerCapacity(
                    peer: try newID(), capacityByteCount: added.bytes, zone: model.zone,
                    host: model.host, owner: model.owner),
                to: server)
        }
    }

    private func check(zone: String?, of existing: PeerCapacity, named server: String) throws {
        guard let zone, zone != existing.zone else { return }
        let actual = existing.zone.map { "is in the zone '\($0)'" } ?? "has no zone"
        throw Problem(
            .badParameter,
            "the server '\(server.prefix(200))' \(actual), so its disks cannot be in "
                + "'\(zone.prefix(200))'; omit the zone, or name a new server")
    }

    /// A name that resembles an existing one is more likely a mistake than a new server or zone.
    private func checkNew(server: String, zone: String?) throws {
        let quoted = "'\(server.prefix(200))'"
        guard !server.isEmpty, zone != "" else {
            throw Problem(.badParameter, "the name of a server or zone must not be empty")
        }
        guard !disks.contains(where: { isNamed(server, $0) }) else {
            throw Problem(.badParameter, "\(quoted) is a disk; name its server instead")
        }
        try checkCase(of: server, among: disks.flatMap { [$0.host, names[$0.owner]] }, "server")
        guard let zone else {
            guard Set(disks.map(\.zone)).count > 1 else { return }
            throw Problem(
                .badParameter, "the new server \(quoted) needs a zone, as in NAME=12x24TB@ZONE")
        }
        guard !disks.contains(where: { $0.zone == zone }) else { return }
        try checkCase(of: zone, among: disks.map(\.zone), "zone")
    }

    private func checkCase(of name: String, among existing: [String?], _ noun: String) throws {
        let lowercase = name.lowercased()
        guard
            let similar = existing.compactMap(\.self).first(where: { $0.lowercased() == lowercase })
        else { return }
        throw Problem(
            .badParameter,
            "'\(name)' differs from the \(noun) '\(similar)' only in case; use that name, or "
                + "another one for a new \(noun)")
    }
}

/// A line of `GET /disks`: a disk of a peer, or a data directory that stores shards.
package struct DiskDocument: Equatable, Sendable, Codable {
    package struct Fault: Equatable, Sendable, Codable {
        /// Such as `missing` or `hung`.
        package var kind: String
        package var detail: String

        package init(kind: String, detail: String) {
            self.kind = kind
            self.detail = detail
        }
    }

    /// A data directory has the ID of its peer.
    package var id: String
    package var peer: String
    package var peername: String
    /// Absent for a data directory.
    package var path: String?
    package var zone: String?
    package var host: String?
    /// `up`, `draining`, `failed`, or `down` if its peer is down or unreachable.
    package var state = "up"
    /// The last fault that its peer has reported.
    package var fault: Fault?
    package var capacityBytes: UInt64 = 0
    package var usedBytes: UInt64 = 0
    package var reservedBytes: UInt64 = 0
    /// Replicas, fragments and index files.
    package var files = 0
    /// Whether a drain is complete, so that the disk can be removed; absent without a drain.
    package var isSpare: Bool?
    /// Its files that repair or a drain still has to write elsewhere; absent if there are none.
    package var repairFiles: Int?
    /// `yes` if it is above dm-crypt, `no` or `unknown`. Releases up to 0.5.0 do not report it.
    package var encrypted: String?

    private enum CodingKeys: String, CodingKey {
        case id, peer, peername, path, zone, host, state, fault, files, encrypted
        case capacityBytes = "capacity_bytes"
        case usedBytes = "used_bytes"
        case reservedBytes = "reserved_bytes"
        case isSpare = "spare"
        case repairFiles = "repair_files"
    }

    package init(id: String, peer: String, peername: String, path: String?) {
        self.id = id
        self.peer = peer
        self.peername = peername
        self.path = path
    }

    /// `PEER:PATH`, or the name of the peer for a data directory.
    package var name: String { path.map { "\(peername):\($0)" } ?? peername }

    package var freeBytes: UInt64 { capacityBytes - min(capacityBytes, usedBytes &+ reservedBytes) }
}

/// Accompanies the ID of a peer when a file is on one of its disks.
package struct DiskReference: Equatable, Sendable, Codable {
    package var id: String
    package var path: String

    package init(id: String, path: String) {
        self.id = id
        self.path = path
    }
}

extension [DiskDocument] {
    /// The disks that a user means by an ID, `PEER:PATH`, a path, or at least eight characters from
    /// the start or the end of an ID. Names take precedence over parts of IDs.
    package func matching(_ text: String) -> [DiskDocument] {
        var name = text[...]
        while name.count > 1, name.last == "/" { name.removeLast() }
        let named = filter { disk in
            let paths = disk.path.map { [$0, "\(disk.peer):\($0)"] } ?? []
            return ([disk.id, disk.name] + paths).contains { $0 == name || $0 == text }
        }
        guard named.isEmpty else { return text.isEmpty ? [] : named }
        let part = text.drop { $0 == "…" }
        return part.count < 8 ? [] : filter { $0.id.hasPrefix(part) || $0.id.hasSuffix(part) }
    }
}

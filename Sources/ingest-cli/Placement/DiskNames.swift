import IngestAPI
import IngestClient

/// The servers and disks of a cluster, under the short names that the placement views use.
struct DiskNames {
    struct Disk {
        let id: String
        let label: String
        /// `nil` if the token may not list the disks.
        let document: DiskDocument?
    }

    struct Server {
        let name: String
        let zone: String?
        let disks: [Disk]
    }

    /// With more disks, a view has one row for each server.
    private static let rowLimit = 48

    private var documents: [String: DiskDocument]
    private let listed: Set<String>
    /// By peer, for a token that may not list the disks.
    private var zones: [String: String] = [:]

    init(_ disks: [DiskDocument]) {
        documents = Dictionary(disks.map { ($0.id, $0) }) { first, _ in first }
        listed = Set(documents.keys)
    }

    init(from client: ServiceClient) async throws {
        do {
            self.init(try await client.disks())
        } catch ClientError.refused(let document) where [403, 404].contains(document.status) {
            // A restricted token and an older service leave only the names in a shard table.
            self.init([])
            zones = try await Self.loadZones(from: client)
        }
    }

    private static func loadZones(from client: ServiceClient) async throws -> [String: String] {
        do {
            return try await client.peers().reduce(into: [:]) { $0[$1.id] = $1.storage?.zone }
        } catch ClientError.refused(let document) where document.status == 403 {
            return [:]
        }
    }

    /// Whether the capacity and use of the disks are known.
    var hasUse: Bool { !listed.isEmpty }

    var showsDisks: Bool { documents.count <= Self.rowLimit && servers.count < documents.count }

    var peerCount: Int { Set(documents.values.map(\.peer)).count }

    /// Learns a disk that the list may lack.
    ///
    /// - Returns: Its ID.
    @discardableResult
    mutating func note(peer: String, name: String, disk: DiskReference?) -> String {
        let id = disk?.id ?? peer
        if documents[id] == nil {
            documents[id] = DiskDocument(id: id, peer: peer, peername: name, path: disk?.path)
        }
        return id
    }

    /// A server with one peer has the name of that peer.
    var servers: [Server] {
        Dictionary(grouping: documents.values) { $0.host ?? $0.peer }.map { host, own in
            let hasOnePeer = own.allSatisfy { $0.peer == own[0].peer }
            let shared = Self.sharedComponentCount(of: own.compactMap(\.path))
            let disks = own.map { disk in
                let path = disk.path.map {
                    $0.split(separator: "/").dropFirst(shared).joined(separator: "/")
                }
                let label =
                    hasOnePeer
                    ? path ?? "data" : Self.peerName(of: disk) + (path.map { ":\($0)" } ?? "")
                return Disk(
                    id: disk.id, label: label, document: listed.contains(disk.id) ? disk : nil)
            }
            return Server(
                name: hasOnePeer ? Self.peerName(of: own[0]) : host,
                zone: own[0].zone ?? zones[own[0].peer],
                disks: disks.sorted { Self.sortKey($0.label) < Self.sortKey($1.label) })
        }
        .sorted { Self.sortKey($0.name) < Self.sortKey($1.name) }
    }

    private static func peerName(of disk: DiskDocument) -> String {
        disk.peername.isEmpty ? "…\(disk.peer.suffix(8))" : disk.peername
    }

    /// Puts `d2` before `d10`.
    static func sortKey(_ name: String) -> (Substring, Int, String) {
        (name.prefix { !$0.isNumber }, name.count, name)
    }

    private static func sharedComponentCount(of paths: [String]) -> Int {
        let directories = paths.map { $0.split(separator: "/").dropLast() }
        return directories.map { zip($0, directories[0]).prefix { $0 == $1 }.count }.min() ?? 0
    }
}

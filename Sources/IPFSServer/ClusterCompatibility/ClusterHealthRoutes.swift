import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import Multiformats
import Pinset

/// ipfs-cluster's monitoring routes, derived from the health monitor.
struct ClusterHealthRoutes: Sendable {
    private enum MetricName: String, CaseIterable {
        case freespace, ping
    }

    let monitor: HealthMonitor

    var routes: [Route] {
        [
            Route(.get, "/health", scopes: [], freshness: .local, availability: .always) { _ in
                Response(status: .noContent)
            },
            Route(.get, "/health/graph", scopes: [.read], freshness: .local) { _ in
                let members = try await monitor.members()
                return try .json(ConnectionGraph(await monitor.connections(), members: members))
            },
            Route(.get, "/health/alerts", scopes: [.read], freshness: .local) { _ in
                try .json(await alerts())
            },
            Route(.get, "/monitor/metrics", scopes: [.read], freshness: .local) { _ in
                try .json(MetricName.allCases.map(\.rawValue))
            },
            Route(.get, "/monitor/metrics/{name}", scopes: [.read]) {
                try .json(await metrics(named: $0.argument))
            },
        ]
    }

    /// One alert per current issue and affected peer. An issue without peers names the observer.
    private func alerts() async throws -> [PeerMetric] {
        try await monitor.report(refresh: true).issues.flatMap { issue in
            (issue.peers.isEmpty ? [monitor.localID.description] : issue.peers).map {
                peer -> PeerMetric in
                var alert = PeerMetric(
                    name: issue.code, peer: peer, value: issue.message, validSeconds: 0)
                alert.triggeredAt = .now
                return alert
            }
        }
    }

    /// As in ipfs-cluster, offline peers have no metrics.
    private func metrics(named text: String) async throws -> [PeerMetric] {
        guard let name = MetricName(rawValue: text) else {
            throw Problem(
                .notFound,
                "unknown metric '\(text.prefix(40))'; use freespace or ping, or GET /metrics for Prometheus"
            )
        }
        let observed = try await monitor.reachability(refresh: true)
        let offline = observed.offline
        return observed.members.filter { !offline.contains($0.peer) }.map { member in
            var metric = PeerMetric(
                name: text, peer: member.peer.description, value: member.name, validSeconds: 30)
            if name == .freespace {
                let usable = observed.holders.filter {
                    $0.owner == member.peer && $0.disk?.fault == nil
                }
                metric.weight = Int(
                    clamping: usable.reduce(Int128(0)) { $0 + Int128($1.freeByteCount) })
                metric.value = "\(metric.weight)"
            }
            return metric
        }
    }
}

/// ipfs-cluster's metric and, with `triggeredAt`, its alert. Times are Unix nanoseconds.
private struct PeerMetric: Encodable {
    let name: String
    let peer: String
    var value: String
    var weight = 0
    let valid: Bool
    let partitionable = false
    let receivedAt: Int64
    let expire: Int64
    var triggeredAt: WallTime?

    private enum CodingKeys: String, CodingKey {
        case name, peer, value, weight, valid, partitionable, expire
        case receivedAt = "received_at"
        case triggeredAt = "triggered_at"
    }

    init(name: String, peer: String, value: String, validSeconds: Int64) {
        self.name = name
        self.peer = peer
        self.value = value
        valid = validSeconds > 0
        receivedAt = WallTime.now.seconds &* 1_000_000_000
        expire = receivedAt &+ validSeconds * 1_000_000_000
    }
}

/// The connections that work. A peer that responds is its own IPFS node, and
/// the client draws a peer without one as failed.
private struct ConnectionGraph: Encodable {
    let observer: String
    var names: [String: String] = [:]
    var links: [String: [String]] = [:]
    var trusted: [String: Bool] = [:]
    var ipfsNodes: [String: String] = [:]
    var ipfsLinks: [String: [String]] = [:]

    private enum CodingKeys: String, CodingKey {
        case observer = "cluster_id"
        case names = "id_to_peername"
        case links = "cluster_links"
        case trusted = "cluster_trust_links"
        case ipfsNodes = "cluster_to_ipfs"
        case ipfsLinks = "ipfs_links"
    }

    init(_ connections: ConnectionsDocument, members: [PeerRecord]) {
        observer = connections.observer
        for member in members { names[member.peer.description] = member.name }
        for server in connections.servers {
            trusted[server.id] = true
            links[server.id] = (server.links ?? [:]).filter(\.value.works).keys.sorted()
        }
        for id in [observer] + links.values.joined() {
            ipfsNodes[id] = id
            ipfsLinks[id] = []
        }
    }
}

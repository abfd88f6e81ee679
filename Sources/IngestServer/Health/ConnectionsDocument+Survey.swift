import ClusterCore
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

extension ConnectionsDocument {
    init(observer: PeerID, members: [PeerRecord], reports: [PeerID: ConnectionSurvey.Report]) {
        let namesakes = Dictionary(grouping: members, by: \.name)
        var gaps: [String] = []
        let servers = members.map { member in
            let (id, report) = (member.peer.description, reports[member.peer])
            let isUnique = !member.name.isEmpty && namesakes[member.name]?.count == 1
            return Server(
                id: id, name: isUnique ? member.name : "\(member.name)…\(id.suffix(8))",
                address: member.addresses.first ?? "",
                links: report?.links.map { links in
                    Dictionary(links.map { ($0.peer, Link($0)) }) { $1 }
                })
        }
        .sorted { Self.sortKey($0.name) < Self.sortKey($1.name) }

        let byID = Dictionary(uniqueKeysWithValues: reports.map { ($0.description, $1) })
        let older = servers.filter { byID[$0.id] == .unsupported }
        if !older.isEmpty {
            gaps.append("The connections from \(Self.list(older)) are unknown until an upgrade.")
        }
        for server in servers where !Self.sources(of: server, in: servers, working: true).isEmpty {
            guard case .unavailable(let cause) = byID[server.id] else { continue }
            gaps.append("The connections from \(server.name) are unknown: \(cause).")
        }
        var findings = Self.failures(among: servers)
        if findings.isEmpty { findings = [Self.success(among: servers)] }
        self.init(observer: observer.description, servers: servers, findings: findings + gaps)
    }

    private static func success(among servers: [Server]) -> String {
        if servers.count == 1 { return "\(servers[0].name) is the only server." }
        return servers.allSatisfy { $0.links != nil }
            ? "All \(servers.count) servers reach each other." : "No probe failed."
    }

    /// One sentence for all targets that the same servers cannot reach.
    private static func failures(among servers: [Server]) -> [String] {
        var groups: [(sources: [Server], targets: [Server])] = []
        for target in servers {
            let failed = sources(of: target, in: servers, working: false)
            if let index = groups.firstIndex(where: { $0.sources == failed }) {
                groups[index].targets.append(target)
            } else if !failed.isEmpty {
                groups.append((failed, [target]))
            }
        }
        return groups.map { failed, targets in
            let address = targets.count == 1 ? " at \(targets[0].address)" : ""
            let causes = Set(
                failed.flatMap { source in targets.map { source.links?[$0.id]?.cause } })
            let cause = causes.count == 1 ? causes.first?.map { " (\($0))" } ?? "" : ""
            let othersCan = targets.allSatisfy {
                !sources(of: $0, in: servers, working: true).isEmpty
            }
            return "\(list(failed)) cannot reach \(list(targets))\(address)\(cause)"
                + (othersCan ? ", although the others can." : ".")
        }
    }

    private static func sources(of target: Server, in servers: [Server], working: Bool) -> [Server]
    {
        servers.filter { $0.links?[target.id]?.works == working }
    }

    private static func list(_ servers: [Server]) -> String {
        CapacityDocument.list(servers.map(\.name))
    }

    /// Puts `s2` before `s10`.
    private static func sortKey(_ name: String) -> (Substring, Int, String) {
        (name.prefix { !$0.isNumber }, name.count, name)
    }
}

extension ConnectionsDocument.Link {
    fileprivate init(_ link: PeerLink) {
        let state =
            switch link.failure {
            case nil: "ok"
            case PeerProbe.refusedCause: "refused"
            case PeerProbe.timeoutCause: "timeout"
            default: "failed"
            }
        self.init(state: state, microseconds: link.microseconds, cause: link.failure)
    }
}

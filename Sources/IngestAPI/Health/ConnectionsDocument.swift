/// The response of `GET /health/connections`: which servers reach each other's peer port.
package struct ConnectionsDocument: Equatable, Sendable, Codable {
    package static let path = "/health/connections"

    package struct Link: Equatable, Sendable, Codable {
        /// `ok`, `refused`, `timeout` or `failed`.
        package var state: String
        /// The round trip of a request. Absent after a failure.
        package var microseconds: Int?
        /// Absent unless the probe failed.
        package var cause: String?

        package init(state: String, microseconds: Int?, cause: String?) {
            self.state = state
            self.microseconds = microseconds
            self.cause = cause
        }

        package var works: Bool { state == "ok" }
    }

    package struct Server: Equatable, Sendable, Codable {
        package var id: String
        /// Unique: a name that several members have is followed by the end of the ID.
        package var name: String
        package var address: String
        /// Its probes by the ID of their target. Absent if they are unknown.
        package var links: [String: Link]?

        package init(id: String, name: String, address: String, links: [String: Link]?) {
            self.id = id
            self.name = name
            self.address = address
            self.links = links
        }
    }

    /// The ID of the responding peer.
    package var observer: String
    /// Sorted by name.
    package var servers: [Server]
    /// Whether no probe has failed.
    package var connected: Bool
    /// The result in sentences.
    package var findings: [String]

    package init(observer: String, servers: [Server], findings: [String]) {
        self.observer = observer
        self.servers = servers
        self.findings = findings
        connected = servers.allSatisfy { $0.links?.values.allSatisfy(\.works) ?? true }
    }
}

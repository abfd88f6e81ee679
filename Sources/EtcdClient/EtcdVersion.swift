/// An etcd release series such as 3.5. The patch level does not affect which members can join.
package struct EtcdVersion: Comparable, Sendable, CustomStringConvertible {
    package let major: Int
    package let minor: Int

    package init(major: Int, minor: Int) {
        self.major = major
        self.minor = minor
    }

    /// Parses text such as `3.5.16` or `3.6.0-rc.1`.
    package init?(_ text: String) {
        let parts = text.split(separator: ".")
        guard parts.count >= 2, let major = UInt16(parts[0]), let minor = UInt16(parts[1]) else {
            return nil
        }
        self.init(major: Int(major), minor: Int(minor))
    }

    package var description: String { "\(major).\(minor)" }

    package static func < (left: Self, right: Self) -> Bool {
        (left.major, left.minor) < (right.major, right.minor)
    }

    /// etcd rejects members older than the cluster, and supports mixing only adjacent series.
    package func canJoin(_ cluster: EtcdVersion) -> Bool {
        major == cluster.major && (0...1).contains(minor - cluster.minor)
    }
}

extension EtcdClient {
    /// The version at which the cluster operates: that of its oldest member.
    package func clusterVersion() async throws -> EtcdVersion {
        struct Versions: Decodable {
            var etcdserver: String
            var etcdcluster: String
        }
        let versions: Versions = try await get("/version", timeout: .seconds(2))
        // A new cluster briefly reports "not_decided" or the placeholder 3.0.
        let decided = versions.etcdcluster == "3.0.0" ? nil : EtcdVersion(versions.etcdcluster)
        guard let version = decided ?? EtcdVersion(versions.etcdserver) else {
            throw EtcdError.malformed("version '\(versions.etcdserver)'")
        }
        return version
    }
}

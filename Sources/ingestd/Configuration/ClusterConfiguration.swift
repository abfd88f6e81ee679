import EtcdSupervisor
import IngestAPI
import NIOSSL
import PeerRuntime
import PeerTransport

/// What makes a daemon one of several.
struct ClusterConfiguration: Sendable {
    /// Which etcd holds the log.
    enum Etcd: Sendable {
        /// One that somebody runs, at these URLs.
        case given(EtcdAccess, TLSConfiguration)
        /// Members that the peers run themselves.
        case managed(ClusterFile)
    }

    var secret: ClusterKeyring
    var secretPath: String
    var etcd: Etcd
    /// HOST:PORT for daemons and for other members, where peers run etcd.
    var etcdClientAddress: String
    var etcdPeerAddress: String
    var etcdQuotaByteCount: Int
    var compactsEtcd: Bool
    var host: String
    var port: Int
    /// HOST:PORT for others; `nil` for what is listened on.
    var advertised: String?
    /// Commands the log keeps for peers that were away.
    var keptCommandCount: Int
    /// How long a peer must be down until its shards get new copies.
    var gracePeriod: Duration

    /// The file with the secret in the data directory of a peer that was made for a cluster.
    static func secretFile(in directory: String) -> String { directory + "/cluster.secret" }

    /// `nil` for a machine that is alone.
    init?(_ values: SettingValues, dataDirectory: String) throws {
        let file = try ClusterFile.load(from: dataDirectory)
        guard file?.conversion != .started else {
            throw ClusterFileError.unfinishedConversion(directory: dataDirectory)
        }
        var path = values.text(.clusterSecret)
        if path.isEmpty, file != nil { path = Self.secretFile(in: dataDirectory) }
        let access = try EtcdAccess(values)
        let urls = access.endpoints
        guard !path.isEmpty else {
            guard urls.isEmpty else { throw ConfigurationError.halfCluster }
            return nil
        }
        let tls = [Setting.etcdAuthority, .etcdCertificate, .etcdKey].first {
            !values.text($0).isEmpty
        }
        if let tls, urls.isEmpty || !urls.allSatisfy({ $0.hasPrefix("https://") }) {
            throw ConfigurationError.value(
                tls, given: values.text(tls),
                allowed: "no value unless every URL of cluster.etcd begins with https://")
        }
        if !urls.isEmpty {
            etcd = .given(
                access,
                try values.clientTLS(
                    authority: .etcdAuthority, certificate: .etcdCertificate, key: .etcdKey))
        } else if let file {
            etcd = .managed(file)
        } else {
            throw ConfigurationError.halfCluster
        }
        for address in [Setting.etcdClientListen, .etcdPeerListen] {
            _ = try values.address(address)
        }
        etcdClientAddress = values.text(.etcdClientListen)
        etcdPeerAddress = values.text(.etcdPeerListen)
        etcdQuotaByteCount = try values.byteCount(.etcdQuota) ?? 0
        guard (16 << 20...8 << 30).contains(etcdQuotaByteCount) else {
            throw ConfigurationError.value(
                .etcdQuota, given: values.text(.etcdQuota), allowed: "16MiB to 8GiB")
        }
        compactsEtcd = try values.flag(.etcdCompact)
        gracePeriod = try values.gracePeriod()
        keptCommandCount = try values.integer(.keptCommands, in: 10...1_000_000)
        secretPath = path
        do throws(IdentityError) {
            secret = try ClusterKeyring.load(from: path)
        } catch {
            guard case .missing = error else { throw error }
            throw ConfigurationError.value(
                .clusterSecret, given: path,
                allowed: "an existing file; create one with: ingestd secret > FILE")
        }
        (host, port) = try values.address(.peerListen)
        let given = values.text(.advertise)
        if !given.isEmpty { _ = try values.address(.advertise) }
        advertised = given.isEmpty ? nil : given
    }

    /// The name or address of this machine for others, without the brackets of an IPv6 address.
    func advertisedHost(machineName: String) -> String {
        if let advertised, let colon = advertised.lastIndex(of: ":") {
            return advertised[..<colon].filter { !"[]".contains($0) }
        }
        return host == "0.0.0.0" || host == "::" ? machineName : host
    }

    /// Where others reach this peer once it listens on `port`.
    func address(port: Int, machineName: String) -> String {
        if let advertised { return advertised }
        return "\(advertisedHost(machineName: machineName).asURLHost):\(port)"
    }
}

import ArgumentParser

/// The flags that override settings.
struct SettingFlags: ParsableArguments {
    static let title = "Daemon options"

    @Option(help: "Address and port of the HTTP API.")
    var listen: String?

    @Option(help: "Maximum disk space for shards, e.g. 500GiB.")
    var capacity: String?

    @Option(help: "Disk space to keep free, e.g. 1GiB.")
    var headroom: String?

    @Option(help: "Memory for buffers and caches, e.g. 2GiB.")
    var memory: String?

    @Option(help: "Display name of this server.")
    var name: String?

    @Option(help: "Failure domain of this server.")
    var zone: String?

    @Option(
        name: [.customLong("host"), .long],
        help: ArgumentHelp("Label of this server's machine.", valueName: "host"))
    var hostTag: String?

    @Option(help: "File with the cluster secret.")
    var clusterSecret: String?

    @Option(help: "Comma-separated client URLs of an external etcd.")
    var etcd: String?

    @Option(help: "Address and port of the managed etcd for client traffic.")
    var etcdClientListen: String?

    @Option(help: "Address and port of the managed etcd for Raft traffic.")
    var etcdPeerListen: String?

    @Option(help: "Address and port for other servers.")
    var peerListen: String?

    @Option(help: "HOST:PORT at which other servers reach this one.")
    var advertise: String?

    @Option(help: "How long a server may be down before its shards are repaired, e.g. 5m.")
    var gracePeriod: String?

    @Option(help: "Maximum repair traffic in bytes per second; 0 disables repair.")
    var repairRate: String?

    @Option(help: "Maximum concurrent uploads.")
    var maxUploads: String?

    @Option(help: "Certificate chain in PEM.")
    var tlsCertificate: String?

    @Option(help: "Private key in PEM.")
    var tlsKey: String?

    @Option(help: "File of bearer tokens, one per line.")
    var tokenFile: String?

    @Option(help: "trace, debug, info, notice, warning, error or critical.")
    var logLevel: String?

    var values: [String: String] {
        let given: [(Setting, String?)] = [
            (.listen, listen), (.capacity, capacity), (.headroom, headroom), (.peerName, name),
            (.maxUploads, maxUploads), (.tlsCertificate, tlsCertificate), (.tlsKey, tlsKey),
            (.tokenFile, tokenFile), (.logLevel, logLevel), (.zone, zone), (.hostTag, hostTag),
            (.clusterSecret, clusterSecret), (.etcd, etcd), (.peerListen, peerListen),
            (.etcdClientListen, etcdClientListen), (.etcdPeerListen, etcdPeerListen),
            (.advertise, advertise), (.gracePeriod, gracePeriod), (.repairRate, repairRate),
            (.memory, memory),
        ]
        return given.reduce(into: [:]) { flags, pair in
            if let value = pair.1 { flags[pair.0.name] = value }
        }
    }
}

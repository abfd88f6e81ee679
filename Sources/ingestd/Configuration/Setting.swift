/// One thing an operator can set: in the file, in the environment or, for some, by a flag.
struct Setting: Sendable {
    /// Dotted name, as in `api.listen`.
    let name: String
    let defaultValue: String
    /// What it does, its unit and its range; one or more lines for the file.
    let help: String

    /// The part of its name before the dot.
    var section: String { String(name.prefix { $0 != "." }) }

    /// The name of its environment variable.
    var variable: String { Self.variable(of: name) }

    /// The name of the environment variable of a setting, or what those of a section begin with.
    static func variable(of name: String) -> String {
        "INGESTD_"
            + name.map { $0 == "." || $0 == "-" ? "_" : String($0).uppercased() }.joined()
    }

    static let listen = Setting(
        name: "api.listen", defaultValue: "127.0.0.1:9094",
        help: "Address and port of the HTTP API. Beyond loopback it needs TLS and a token.\n"
            + "Port 0 takes a free one; the log says which.")
    static let tlsCertificate = Setting(
        name: "api.tls-certificate", defaultValue: "",
        help: "Certificate chain in PEM. Empty: no TLS. A renewed one counts at once, with its key."
    )
    static let tlsKey = Setting(
        name: "api.tls-key", defaultValue: "", help: "Private key of the certificate in PEM.")
    static let tokenFile = Setting(
        name: "api.token-file", defaultValue: "",
        help:
            "File with the tokens of which every request must carry one, but for /livez, /readyz and\n"
            + "the page at /ui/. A line each: TOKEN [read,ingest,metrics,admin [2030-01-31T00:00:00Z]] [quota=500GiB];\n"
            + "without a list it is good for everything; the quota is for what is stored with it. A changed\n"
            + "file counts at once. Tokens for all peers are made with ingest-cli tokens. Empty: no token."
    )
    static let apiNames = Setting(
        name: "api.names", defaultValue: "",
        help:
            "Names, with commas, by which clients call an API that asks for no token, such as that of a\n"
            + "proxy. Its addresses, localhost and the machine's name always do; requests for others are\n"
            + "refused, because any web page could make its visitors send them.")
    static let idleTimeout = Setting(
        name: "api.idle-timeout", defaultValue: "300s",
        help: "A connection that sends nothing, or takes nothing of an answer, for this long is\n"
            + "closed.")
    static let uploadLease = Setting(
        name: "api.upload-lease", defaultValue: "168h",
        help: "Uploads that can be resumed are aborted when nothing has come for this long.")
    static let maxUploads = Setting(
        name: "api.max-uploads", defaultValue: "16",
        help:
            "Uploads taken at once, 1 to 256; more are answered 429. Each may use 10 MiB of memory."
    )
    static let requestRate = Setting(
        name: "api.request-rate", defaultValue: "0",
        help:
            "Requests a second with one token, or from one address where there are none; more are\n"
            + "answered 429. 0: as many as come.")
    static let peerName = Setting(
        name: "peer.name", defaultValue: "",
        help: "Name shown for this peer. Empty: the name of the machine.")
    static let zone = Setting(
        name: "peer.zone", defaultValue: "",
        help: "Failure domain of this peer, such as a room: copies go to different ones first.")
    static let hostTag = Setting(
        name: "peer.host", defaultValue: "",
        help: "The machine, when several peers share one: copies go to different ones next.")
    static let clusterSecret = Setting(
        name: "cluster.secret-file", defaultValue: "",
        help:
            "File with the 64 hexadecimal digits all peers of a cluster share (ingestd secret makes\n"
            + "them). Empty: this machine is alone.")
    static let etcd = Setting(
        name: "cluster.etcd", defaultValue: "",
        help:
            "Client URLs of the etcd that holds the cluster's log, with commas between them. Empty:\n"
            + "the peers run it (ingestd init --cluster and --join).")
    static let etcdAuthority = Setting(
        name: "cluster.etcd-authority", defaultValue: "",
        help: "Certificates in PEM that vouch for the etcd of cluster.etcd. Empty: the system's.")
    static let etcdCertificate = Setting(
        name: "cluster.etcd-certificate", defaultValue: "",
        help: "Certificate chain in PEM that is shown to the etcd of cluster.etcd. Empty: none.")
    static let etcdKey = Setting(
        name: "cluster.etcd-key", defaultValue: "", help: "Private key of that certificate in PEM.")
    static let etcdClientListen = Setting(
        name: "cluster.etcd-client-listen", defaultValue: "0.0.0.0:9097",
        help: "Address and port of this peer's own etcd for the daemons of the cluster.")
    static let etcdPeerListen = Setting(
        name: "cluster.etcd-peer-listen", defaultValue: "0.0.0.0:9098",
        help: "Address and port of this peer's own etcd for the others' etcd.")
    static let etcdQuota = Setting(
        name: "cluster.etcd-quota", defaultValue: "2GiB",
        help: "Bytes of the file of this peer's own etcd, 16MiB to 8GiB.")
    static let peerListen = Setting(
        name: "cluster.listen", defaultValue: "0.0.0.0:9096",
        help: "Address and port for other peers. Whoever does not know the secret gets no byte.")
    static let advertise = Setting(
        name: "cluster.advertise", defaultValue: "",
        help:
            "HOST:PORT at which other peers reach this one. Empty: what is listened on, with the\n"
            + "name of the machine for 0.0.0.0.")
    static let copies = Setting(
        name: "cluster.copies", defaultValue: "1",
        help:
            "Copies of each shard where an upload does not say how many. Of one copy, nothing is left when\n"
            + "its disk is lost.")
    static let keptCommands = Setting(
        name: "cluster.kept-commands", defaultValue: "10000",
        help:
            "Commands the log keeps for peers that were away; at most 256 MiB of them. Who was away\n"
            + "for longer takes the whole state from another peer.")
    static let gracePeriod = Setting(
        name: "cluster.grace-period", defaultValue: "5m",
        help: "A peer that is down for longer is lost: its shards get new copies on others.")
    static let repairRate = Setting(
        name: "cluster.repair-rate", defaultValue: "100MiB",
        help: "Bytes a second that this peer spends on new copies of shards. 0: it makes none.")
    static let capacity = Setting(
        name: "storage.capacity", defaultValue: "",
        help:
            "Bytes lent to shards, such as 500GiB. Empty: all of the file system but the headroom.")
    static let headroom = Setting(
        name: "storage.headroom", defaultValue: "1GiB",
        help:
            "Free bytes of the file system that are never lent; at least 32 MiB are kept for the\n"
            + "daemon's own records, and what its etcd will take.")
    static let scrubRate = Setting(
        name: "storage.scrub-rate", defaultValue: "50MiB",
        help:
            "Bytes a second at which the shards here are read and checked, a quarter of it while\n"
            + "uploads are under way. 0: never.")
    static let scrubPeriod = Setting(
        name: "storage.scrub-period", defaultValue: "168h",
        help: "How often all shards here are checked.")
    static let backupDirectory = Setting(
        name: "backup.directory", defaultValue: "",
        help:
            "Where the daemon saves what ingestd backup does, again and again; best another disk.\n"
            + "Whoever reads it can act as this peer. Empty: nowhere.")
    static let backupInterval = Setting(
        name: "backup.interval", defaultValue: "24h", help: "Time between two backups.")
    static let backupCount = Setting(
        name: "backup.kept", defaultValue: "7", help: "Backups that are kept, 1 to 10000.")
    static let logLevel = Setting(
        name: "log.level", defaultValue: "info",
        help: "trace, debug, info, notice, warning, error or critical.")
    static let logFormat = Setting(
        name: "log.format", defaultValue: "text", help: "text, or json for an object a line.")
    static let tracesEndpoint = Setting(
        name: "traces.endpoint", defaultValue: "",
        help:
            "URL to which a trace of each request is sent, as OpenTelemetry's OTLP over HTTP, such as\n"
            + "http://127.0.0.1:4318/v1/traces. Empty: none.")

    static let all: [Setting] = general + timers

    private static let general = [
        listen, tlsCertificate, tlsKey, tokenFile, apiNames, idleTimeout, uploadLease, maxUploads,
        requestRate, peerName,
        zone, hostTag,
        clusterSecret, etcd, etcdAuthority, etcdCertificate, etcdKey, etcdClientListen,
        etcdPeerListen, etcdQuota, peerListen, advertise,
        copies, keptCommands, gracePeriod, repairRate, capacity,
        headroom, scrubRate, scrubPeriod,
        backupDirectory, backupInterval, backupCount,
        logLevel, logFormat, tracesEndpoint,
    ]

    /// The configuration file that `init` writes: every setting with its default, and what it does.
    static var commentedFile: String {
        var text = """
            # Configuration of ingestd. Every setting is shown with its default.
            # A flag beats the environment (INGESTD_API_LISTEN for api.listen), which beats this file.

            """
        var section = ""
        for setting in all {
            if setting.section != section {
                section = setting.section
                text += "\n\(section):\n"
            }
            for line in setting.help.split(separator: "\n") { text += "  # \(line)\n" }
            let value = setting.defaultValue.isEmpty ? "\"\"" : setting.defaultValue
            text += "  \(setting.name.dropFirst(section.count + 1)): \(value)\n"
        }
        return text
    }
}

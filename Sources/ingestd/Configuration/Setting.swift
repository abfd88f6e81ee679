/// One thing an operator can set: in the file, in the environment or, for some, by a flag.
struct Setting: Sendable {
    /// Dotted name, as in `api.listen`.
    let name: String
    let defaultValue: String
    /// The default of releases up to 0.9.0, if it was another one.
    var previousDefault: String?
    /// Set if the setting concerns the whole cluster, so that `health` reports peers that disagree.
    var comparedAs: Comparison?
    /// Whether data is deleted after this duration, which is then a `RetentionPeriod`.
    var isRetentionPeriod = false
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
        help: """
            Address and port of the HTTP API. A non-loopback address requires TLS and a token
            file. Port 0 selects a free port, which is logged.
            """)
    static let tlsCertificate = Setting(
        name: "api.tls-certificate", defaultValue: "",
        help: "PEM certificate chain. Reloaded with its key when the files change. Empty: no TLS.")
    static let tlsKey = Setting(
        name: "api.tls-key", defaultValue: "",
        help: "PEM private key of the certificate.")
    static let tokenFile = Setting(
        name: "api.token-file", defaultValue: "",
        help: """
            File of bearer tokens, reloaded when it changes. Every route except /livez, /readyz,
            /health, /openapi.yaml and /ui/ then requires a token.
            One per line: TOKEN [SCOPES [2030-01-31T00:00:00Z]]
            [owner=NAME] [dataset=PATTERN] [read-dataset=PATTERN] [source=PREFIX] [quota=500GiB].
            SCOPES is a comma-separated list of
            read, ingest, import, manage, metrics and admin. Without SCOPES, the file's only token is
            an admin token, and one of several grants nothing.
            Create cluster-wide tokens with ingest-cli tokens.
            Empty: those routes admit only root, the daemon's user and the members of its group.
            """)
    static let apiNames = Setting(
        name: "api.names", defaultValue: "",
        help: """
            Comma-separated host names that an API without authentication accepts, e.g. the name
            of a proxy. IP addresses, localhost and the machine's host name are always accepted.
            Other names are rejected to prevent DNS rebinding.
            """)
    static let idleTimeout = Setting(
        name: "api.idle-timeout", defaultValue: "300s",
        help: "Close a connection when the client sends or reads nothing for this long.")
    static let uploadLease = Setting(
        name: "api.upload-lease", defaultValue: "168h", isRetentionPeriod: true,
        help:
            "Abort a resumable upload, or discard a temporary draft, that receives no data for this long."
    )
    static let maxUploads = Setting(
        name: "api.max-uploads", defaultValue: "auto", previousDefault: "16",
        help: """
            Maximum concurrent uploads, 1 to 256; further uploads get HTTP 429. Each may use 20
            MiB of memory. auto: one for each 128 MiB of the server's memory, from 16 to 64.
            """)
    static let requestRate = Setting(
        name: "api.request-rate", defaultValue: "0",
        help: """
            Maximum requests per second per token, or per client address without authentication;
            further requests get HTTP 429, or are delayed on gateway.listen. 0: unlimited.
            """)
    static let defaultUndoWindow = Setting(
        name: "api.keep-for", defaultValue: "24h", previousDefault: "", comparedAs: .duration,
        isRetentionPeriod: true,
        help: """
            Undo window of an HTTP removal that has no keep-for parameter.
            none or empty: such a removal deletes immediately.
            """)
    static let defaultDraft = Setting(
        name: "api.default-draft", defaultValue: "s3", previousDefault: "", comparedAs: .text,
        help: """
            The draft that a commit takes if it names none.
            Empty: the dataset's only draft.
            """)
    static let undoLimit = Setting(
        name: "api.max-keep-for", defaultValue: "", comparedAs: .duration,
        help: """
            Longest undo window (--keep-for) that a token with a quota may request, at least 24h.
            Empty: unlimited.
            """)
    static let removedDataFactor = Setting(
        name: "api.removed-data-factor", defaultValue: "2", comparedAs: .number,
        help: """
            How many times its quota an owner's removed, restorable data may hold. Beyond that, its
            writes are refused. 0: unlimited.
            """)
    static let peerName = Setting(
        name: "peer.name", defaultValue: "",
        help: "Display name of this server. Empty: the host name.")
    static let zone = Setting(
        name: "peer.zone", defaultValue: "",
        help: """
            Failure domain of this server, e.g. a rack. Replicas are spread over hosts first, then
            zones.
            """)
    static let hostTag = Setting(
        name: "peer.host", defaultValue: "",
        help: """
            Label shared by servers on the same machine. Replicas and voters are spread over hosts.
            """)
    static let clusterSecret = Setting(
        name: "cluster.secret-file", defaultValue: "",
        help: """
            File with the cluster secret: 64 hexadecimal digits, generated by ingestd secret.
            Empty: the secret saved by init --cluster or --join; without one, the daemon is
            standalone.
            """)
    static let etcd = Setting(
        name: "cluster.etcd", defaultValue: "",
        help: """
            Comma-separated client URLs of an external etcd for the cluster log.
            Empty: the servers manage etcd (init --cluster and --join).
            """)
    static let etcdAuthority = Setting(
        name: "cluster.etcd-authority", defaultValue: "",
        help: "PEM CA certificates for the external etcd. Empty: the system trust store.")
    static let etcdCertificate = Setting(
        name: "cluster.etcd-certificate", defaultValue: "",
        help: "PEM client certificate chain for the external etcd. Empty: none.")
    static let etcdKey = Setting(
        name: "cluster.etcd-key", defaultValue: "",
        help: "PEM private key of the etcd client certificate.")
    static let etcdUser = Setting(
        name: "cluster.etcd-user", defaultValue: "",
        help: "User name for an external etcd that requires authentication.")
    static let etcdPasswordFile = Setting(
        name: "cluster.etcd-password-file", defaultValue: "",
        help: "File with the password of cluster.etcd-user.")
    static let etcdCompact = Setting(
        name: "cluster.etcd-compact", defaultValue: "true", comparedAs: .flag,
        help: """
            Compact an external etcd while it has no keys of other applications, and whenever it is
            out of space. Set false if etcd has auto-compaction.
            """)
    static let etcdClientListen = Setting(
        name: "cluster.etcd-client-listen", defaultValue: "0.0.0.0:9097",
        help: "Address and port of the managed etcd for client traffic from servers.")
    static let etcdPeerListen = Setting(
        name: "cluster.etcd-peer-listen", defaultValue: "0.0.0.0:9098",
        help: "Address and port of the managed etcd for Raft traffic.")
    static let etcdQuota = Setting(
        name: "cluster.etcd-quota", defaultValue: "2GiB",
        help: "Maximum database size of the managed etcd, 16MiB to 8GiB.")
    static let peerListen = Setting(
        name: "cluster.listen", defaultValue: "0.0.0.0:9096",
        help: "Address and port for traffic between servers, authenticated by the cluster secret.")
    static let advertise = Setting(
        name: "cluster.advertise", defaultValue: "",
        help: """
            HOST:PORT at which other servers reach this server. Empty: cluster.listen, with the host
            name in place of 0.0.0.0.
            """)
    static let erasure = Setting(
        name: "cluster.erasure", defaultValue: "", comparedAs: .erasureCode,
        help: """
            Default erasure code for uploads through this server, e.g. 4+2. It takes precedence over
            cluster.copies. An existing dataset keeps its redundancy.
            """)
    static let copies = Setting(
        name: "cluster.copies", defaultValue: "auto", previousDefault: "1", comparedAs: .number,
        help: """
            Default replicas per shard for uploads through this server. auto: choose replicas or an
            erasure code from the servers and disks, so that data survives a failure. With 1,
            losing a disk loses data. An existing dataset keeps its redundancy.
            """)
    static let shardSize = Setting(
        name: "cluster.shard-size", defaultValue: "100MiB",
        help: """
            Default shard size limit for uploads through this server, at least 4MiB. A dataset's own
            limit takes precedence. Larger shards need fewer flushes, but more space for spools.
            `init --disk` sets 1GiB.
            """)
    static let compress = Setting(
        name: "cluster.compress", defaultValue: "false", comparedAs: .flag,
        help: """
            Compress new datasets and plain pins that are uploaded through this server. Needs libzstd.
            An existing dataset keeps its policy.
            """)
    static let failureDomain = Setting(
        name: "cluster.failure-domain", defaultValue: "",
        help: """
            host: the files of a shard need distinct hosts. disk: they need distinct disks, and
            survive as many hosts and zones as possible. disk applies if some server sets it and none
            sets host. Empty: follow the other servers, or else host; disk on a standalone daemon.
            """)
    static let refuseWeakerPlacement = Setting(
        name: "cluster.refuse-weaker-placement", defaultValue: "true", previousDefault: "false",
        comparedAs: .flag,
        help: """
            Refuse an upload through this server with 507 if, because a server is full, it would not
            survive the loss of a server or zone. A server that is only down causes no refusal.
            false: accept such an upload, with the protection that still fits.
            """)
    static let uniqueNames = Setting(
        name: "cluster.unique-names", defaultValue: "true", previousDefault: "false",
        comparedAs: .flag,
        help: """
            Refuse a request through this server that would give a dataset a name that another owner
            has. false: each owner has its own names.
            """)
    static let maxVersion = Setting(
        name: "cluster.max-version", defaultValue: "",
        help: """
            Highest cluster version that this server or standalone daemon accepts. Set it to the
            active version before an upgrade to keep a downgrade possible; activation cannot be
            undone. Empty: the newest version that this release supports.
            """)
    static let keptCommands = Setting(
        name: "cluster.kept-commands", defaultValue: "10000",
        help: """
            Log entries retained for lagging servers, up to 256 MiB. A server that falls further
            behind fetches a snapshot from another server.
            """)
    static let gracePeriod = Setting(
        name: "cluster.grace-period", defaultValue: "5m", comparedAs: .duration,
        help: "How long a server or disk may be down before its shards are repaired elsewhere.")
    static let repairRate = Setting(
        name: "cluster.repair-rate", defaultValue: "100MiB",
        help: """
            Maximum bytes per second that each disk moves for repair, rebalancing and conversion,
            and that this server moves for compaction and index backfill. Without disks they share one
            limit. 0: disabled.
            """)
    static let disks = Setting(
        name: "storage.disks", defaultValue: "",
        help: """
            Comma-separated absolute paths of this server's disks, at most 256. Prepare each with
            ingestd disks add, which also lists it here. Reloaded when the file changes. Empty:
            shards are stored in the data directory.
            """)
    static let capacity = Setting(
        name: "storage.capacity", defaultValue: "",
        help: """
            Maximum space for shards on each disk, e.g. 500GiB. Removals and compaction may exceed
            it by a small reserve. Empty: the file system minus the headroom.
            """)
    static let headroom = Setting(
        name: "storage.headroom", defaultValue: "1GiB",
        help: """
            Disk space to keep free. At least 32 MiB is reserved for the daemon's metadata, plus
            the space that the managed etcd needs.
            """)
    static let scrubRate = Setting(
        name: "storage.scrub-rate", defaultValue: "50MiB",
        help: """
            Bytes per second for verifying the shards of each disk; a quarter of that during
            uploads. 0: disabled.
            """)
    static let scrubPeriod = Setting(
        name: "storage.scrub-period", defaultValue: "168h",
        help: "Interval between scrubs of all local shards.")
    static let auditRetention = Setting(
        name: "audit.retention", defaultValue: "400d", comparedAs: .duration,
        isRetentionPeriod: true,
        help: "How long this server keeps audit entries.")
    static let lockLimit = Setting(
        name: "locks.max", defaultValue: "3653d", comparedAs: .duration,
        help: "How far ahead a new lock on a version may end. The default is ten years.")
    static let memory = Setting(
        name: "data.memory", defaultValue: "",
        help: """
            Memory for buffers and caches, at least 128MiB; the cluster state needs more. Empty:
            128 MiB per processor, from 256 MiB to 4 GiB, and less under a low memory limit.
            """)
    static let backupDirectory = Setting(
        name: "backup.directory", defaultValue: "",
        help: """
            Directory for periodic backups (see ingestd backup), preferably on another disk.
            Backups contain this server's private keys. Empty: disabled.
            """)
    static let backupInterval = Setting(
        name: "backup.interval", defaultValue: "24h",
        help: "Interval between backups.")
    static let backupCount = Setting(
        name: "backup.kept", defaultValue: "7",
        help: "Number of backups to retain, 1 to 10000.")
    static let logLevel = Setting(
        name: "log.level", defaultValue: "info",
        help: "trace, debug, info, notice, warning, error or critical.")
    static let logFormat = Setting(
        name: "log.format", defaultValue: "text",
        help: "text, or json for one object per line.")
    static let tracesEndpoint = Setting(
        name: "traces.endpoint", defaultValue: "",
        help: """
            OTLP/HTTP endpoint for OpenTelemetry request traces, e.g.
            http://127.0.0.1:4318/v1/traces. Empty: disabled.
            """)

    static let all: [Setting] = general + gateway + s3 + timers

    private static let general = [
        listen, tlsCertificate, tlsKey, tokenFile, apiNames, idleTimeout, uploadLease, maxUploads,
        requestRate, defaultUndoWindow, undoLimit, defaultDraft, removedDataFactor,
        compatibilityListen,
        corsOrigins, peerName,
        zone, hostTag,
        clusterSecret, etcd, etcdAuthority, etcdCertificate, etcdKey, etcdUser, etcdPasswordFile,
        etcdCompact, etcdClientListen,
        etcdPeerListen, etcdQuota, peerListen, advertise,
        copies, erasure, shardSize, compress, failureDomain, refuseWeakerPlacement, uniqueNames,
        maxVersion, keptCommands, gracePeriod,
        repairRate,
        disks, capacity,
        headroom, scrubRate, scrubPeriod, memory,
        pinSources, pinAuthority, pinTimeout,
        importSources, importAuthority, importWorkers, importUnitSize,
        backupDirectory, backupInterval, backupCount,
        auditRetention,
        lockLimit,
        logLevel, logFormat, tracesEndpoint,
    ]
}

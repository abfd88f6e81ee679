import ClusterCore
import EtcdSupervisor
import IPFSServer
import ImportService
import IngestAPI
import IngestServer
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Recovery
import ShardPlanner

/// Why the daemon cannot be configured as asked.
enum ConfigurationError: Error, CustomStringConvertible {
    case unknownKey(String, nearest: String?, path: String)
    case notASection(String, path: String)
    case notAValue(String, path: String)
    case malformedFile(path: String, reason: String)
    case value(Setting, given: String, allowed: String)
    case exposed(address: String, missing: String)
    case halfTLS(Setting, Setting)
    case halfCluster
    case notEditable(path: String, values: [String: String])
    case changedConcurrently(path: String)

    var description: String {
        switch self {
        case .unknownKey(let key, let nearest, let path):
            "unknown setting '\(key)' in \(path)"
                + (nearest.map { "; did you mean '\($0)'?" }
                    ?? "; ingestd init writes a file that lists every setting")
        case .notASection(let key, let path):
            "'\(key)' in \(path) must be a section with settings below it"
        case .notAValue(let key, let path):
            "'\(key)' in \(path) must be one value, not a list or a section; separate multiple items with commas"
        case .malformedFile(let path, let reason): "cannot read \(path): \(reason)"
        case .value(let setting, let given, let allowed):
            "setting \(setting.name) is '\(given)'; expected \(allowed)"
        case .exposed(let address, let missing):
            "refusing to listen on non-loopback address \(address) without \(missing); set "
                + "api.tls-certificate, api.tls-key and api.token-file (ingestd init --tls HOST does this), or listen on 127.0.0.1"
        case .halfCluster:
            "cluster.secret-file and cluster.etcd must be set together. For a cluster "
                + "that runs its own etcd: ingestd init --cluster, or ingestd init --join HOST:PORT"
        case .notEditable(let path, let values):
            "cannot update \(path); edit it to set "
                + values.sorted(by: <).map { "\($0): \($1)" }.joined(separator: " and ")
                + ", then repeat this command"
        case .changedConcurrently(let path):
            "another process changed \(path) during the update; repeat this command"
        case .halfTLS(let certificate, let key):
            "\(certificate.name) and \(key.name) must be set together"
        }
    }
}

/// The settings of a daemon, checked.
struct DaemonConfiguration: Sendable {
    var dataDirectory: String
    var host: String
    var port: Int
    /// `nil` for plain HTTP.
    var certificate: WatchedFiles<KeyedCertificate>?
    var certificatePath: String
    /// `nil` where everybody may do everything.
    var tokens: AccessTokens?
    /// By which clients that have no token may call it, in lower case.
    var apiNames: Set<String>
    var idleTimeout: Duration
    /// Uploads that can be resumed are aborted when nobody has touched them for this long.
    var uploadLease: Duration
    var maxUploads: Int
    /// `nil` where clients may make as many requests as they like.
    var requestRate: Int?
    var peerName: String
    var capacityByteCount: Int?
    var headroomByteCount: Int
    var memory: MemoryBudget
    /// `nil` when copies are not read for damage.
    var scrubBytesPerSecond: Int?
    var scrubPeriod: Duration
    var lockLimit: Duration
    var undoLimit: Duration?
    var defaultUndoWindow: Duration?
    var defaultDraft: String?
    var removedDataFactor: Int
    private static let century = Duration.seconds(3_153_600_000)
    var auditRetention: Duration
    /// About settings that are valid, but probably mistaken.
    var warnings: [String]
    /// `nil` unless the configuration file lacks the format mark.
    var upgrade: ConfigurationUpgrade?
    /// `nil` if this peer moves no data in the background.
    var repairBytesPerSecond: Int?
    var logLevel: Logger.Level
    var logsJSON: Bool
    /// Where spans are sent; `nil` for nowhere.
    var tracesEndpoint: String?
    /// `nil` where an operator sees to them.
    var backups: BackupSchedule?
    var zone: String?
    var hostTag: String?
    /// `nil` for a machine that is alone.
    var cluster: ClusterConfiguration?
    /// The name on the disks that a standalone daemon has adopted.
    private var adoptedName: String?
    var disks: DiskList
    /// Whether the data directory is a holder of shards, besides any disks.
    var storesShards: Bool
    private var configuredDomain: FailureDomain?
    /// Replicas for uploads that specify no redundancy; `nil` selects the automatic redundancy.
    var copyCount: Int?
    /// The code for uploads that specify no redundancy; it takes precedence over `copyCount`.
    var erasure: ErasureParameters?
    /// The shard size limit for uploads that specify none.
    var shardByteLimit = PinParameters.defaultShardByteLimit
    var compresses = false
    var refusesWeakerPlacement = false
    var requiresUniqueNames = true
    /// How long a peer or disk must be down before its shards are repaired.
    var gracePeriod: Duration
    var machineName: String
    var timers: Timers
    var maxVersion: Int
    var server: ServerSettings
    /// The settings that all peers should agree on, by name.
    var sharedSettings: [String: String]
    var tokenFile: String?
    var compatibilityAddress: (host: String, port: Int)?
    var gateway: GatewayConfiguration?
    var s3: S3Configuration
    var corsOrigins: Set<String>
    var listing: ListingFormat
    var fetch: FetchSettings
    var imports: ImportSettings

    init(
        dataDirectory: String, _ values: SettingValues, machineName: String
    ) throws {
        self.dataDirectory = dataDirectory
        (host, port) = try values.address(.listen)
        let names = values.text(.apiNames).filter { $0 != " " }.split(separator: ",")
        apiNames = Set(([host, machineName] + names.map(String.init)).map { $0.lowercased() })
        idleTimeout = try values.duration(.idleTimeout, in: .seconds(1)...(.seconds(86_400)))
        uploadLease = try values.duration(.uploadLease, in: .seconds(1)...(.seconds(31_536_000)))
        maxUploads = try values.maxUploads()
        let rate = try values.integer(.requestRate, in: 0...1_000_000)
        requestRate = rate == 0 ? nil : rate
        undoLimit =
            values.text(.undoLimit).isEmpty
            ? nil : try values.duration(.undoLimit, in: .seconds(86_400)...(.seconds(315_360_000)))
        let undoWindows = Duration.seconds(1)...(undoLimit ?? .seconds(315_360_000))
        defaultUndoWindow =
            ["", KeepFor.immediate].contains(values.text(.defaultUndoWindow))
            ? nil : try values.duration(.defaultUndoWindow, in: undoWindows)
        let draft = values.text(.defaultDraft)
        guard draft.isEmpty || Draft.isValidName(draft) else {
            throw ConfigurationError.value(
                .defaultDraft, given: draft, allowed: "the name of a draft, such as s3")
        }
        defaultDraft = draft.isEmpty ? nil : draft
        removedDataFactor = try values.integer(.removedDataFactor, in: 0...1_000_000)
        let name = values.text(.peerName)
        peerName = name.isEmpty ? machineName : name
        capacityByteCount = try values.byteCount(.capacity)
        headroomByteCount = try values.byteCount(.headroom) ?? 0
        guard headroomByteCount <= 1 << 60 else {
            throw ConfigurationError.value(
                .headroom, given: values.text(.headroom), allowed: "at most 1 EiB (1024 PiB)")
        }
        memory = try values.memoryBudget()
        let scrubRate = try values.byteCount(.scrubRate) ?? 0
        scrubBytesPerSecond = scrubRate == 0 ? nil : scrubRate
        scrubPeriod = try values.duration(.scrubPeriod, in: .seconds(1)...(.seconds(31_536_000)))
        auditRetention = try values.duration(
            .auditRetention, in: .seconds(1)...Self.century)
        // The number may mean days or years, and a deleted entry cannot be restored.
        if UInt(values.text(.auditRetention)) != nil { auditRetention = Self.century }
        warnings = values.unitWarnings
        upgrade = values.upgrade
        lockLimit = try values.duration(.lockLimit, in: .seconds(1)...Self.century)
        let repairRate = try values.byteCount(.repairRate) ?? 0
        repairBytesPerSecond = repairRate == 0 ? nil : repairRate
        let level = values.text(.logLevel)
        guard let logLevel = Logger.Level(rawValue: level) else {
            throw ConfigurationError.value(
                .logLevel, given: level,
                allowed: Logger.Level.allCases.map(\.rawValue).joined(separator: ", "))
        }
        self.logLevel = logLevel
        let format = values.text(.logFormat)
        guard ["text", "json"].contains(format) else {
            throw ConfigurationError.value(.logFormat, given: format, allowed: "text or json")
        }
        logsJSON = format == "json"
        tracesEndpoint = try values.webAddress(.tracesEndpoint)
        let backupDirectory = values.text(.backupDirectory)
        let backups = BackupSchedule(
            directory: backupDirectory,
            interval: try values.duration(
                .backupInterval, in: .seconds(1)...(.seconds(31_536_000))),
            keptCount: try values.integer(.backupCount, in: 1...10_000))
        self.backups = backupDirectory.isEmpty ? nil : backups
        self.machineName = machineName
        timers = try values.timers()
        server = ServerSettings(values)
        sharedSettings = try values.shared()
        maxVersion = try values.maxVersion()
        let (zone, hostTag) = (values.text(.zone), values.text(.hostTag))
        self.zone = zone.isEmpty ? nil : zone
        self.hostTag = hostTag.isEmpty ? nil : hostTag
        cluster = try ClusterConfiguration(values, dataDirectory: dataDirectory)
        if let keyring = cluster?.secret,
            keyring.trusted.map(\.fingerprint) != [keyring.fingerprint]
        {
            server.secrets = keyring.trusted.map(\.fingerprint)
        }
        adoptedName = try AdoptionFiles(in: dataDirectory).loadName()
        disks = try DiskList(values, dataDirectory: dataDirectory)
        storesShards = try !NoShardsMarker(in: dataDirectory).exists
        configuredDomain = try values.failureDomain()
        erasure = try values.erasure()
        shardByteLimit = try values.shardByteLimit()
        compresses = try values.flag(.compress)
        refusesWeakerPlacement = try values.flag(.refuseWeakerPlacement)
        requiresUniqueNames = try values.flag(.uniqueNames)
        if cluster != nil || !storesShards || !disks.paths.isEmpty {
            copyCount = try values.copyCount()
            gracePeriod = try values.gracePeriod()
        } else if erasure != nil {
            throw ConfigurationError.value(
                .erasure, given: values.text(.erasure),
                allowed: "no value on a standalone daemon without storage.disks")
        } else {
            // Released versions ignore invalid values here, and more replicas than fit.
            copyCount = (try? values.copyCount()) == 1 ? 1 : nil
            gracePeriod =
                try (try? values.gracePeriod()) ?? SettingValues { _ in nil }.gracePeriod()
        }
        certificatePath = values.text(.tlsCertificate)
        certificate = try values.serverCertificate(.tlsCertificate, .tlsKey)
        let tokenFile = values.text(.tokenFile)
        self.tokenFile = tokenFile.isEmpty ? nil : tokenFile
        tokens = tokenFile.isEmpty ? nil : try AccessTokens(path: tokenFile)
        gateway = try GatewayConfiguration(values)
        corsOrigins = try values.corsOrigins()
        listing = try values.listingFormat()
        fetch = try values.fetchSettings()
        imports = try values.importSettings(protecting: [dataDirectory, backupDirectory])
        s3 = try S3Configuration(values)
        try refuseExposure(host, port)
        if let (host, port) = s3.address { try refuseExposure(host, port) }
        if !values.text(.compatibilityListen).isEmpty {
            let address = try values.address(.compatibilityListen)
            try refuseExposure(address.host, address.port)
            compatibilityAddress = address
        }
    }

    /// What this peer declares. A standalone daemon has only one host, so its disks imply `disk`.
    var failureDomain: FailureDomain? {
        configuredDomain ?? (cluster == nil && !disks.paths.isEmpty ? .disk : nil)
    }

    /// The current value of `storage.disks`. It costs one `stat` unless the file has changed.
    ///
    /// - Throws: If the changed file is invalid; `disks.paths` then has the previous list.
    func loadDiskPaths() throws -> [String] {
        try disks.load()
    }

    /// What `DiskLabel.cluster` says on the disks of the daemon `peer`.
    func clusterName(of peer: PeerID) -> String {
        cluster?.secret.fingerprint ?? adoptedName ?? peer.description
    }

    /// Beyond loopback nobody may read or write without being known, nor listen in.
    private func refuseExposure(_ host: String, _ port: Int) throws {
        if ["127.0.0.1", "::1", "localhost"].contains(host) || host.hasPrefix("127.") { return }
        let missing = [certificate == nil ? "TLS" : nil, tokens == nil ? "a token" : nil]
            .compactMap(\.self).joined(separator: " and ")
        guard missing.isEmpty else {
            throw ConfigurationError.exposed(address: "\(host.asURLHost):\(port)", missing: missing)
        }
    }
}

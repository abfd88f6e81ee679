import ArgumentParser
import ClusterCore
import EtcdSupervisor
import Foundation
import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import PeerTransport
import Pinset
import PosixIO
import Recovery
import ShardPlanner

struct InitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "init",
        abstract: "Create a data directory with a peer identity and a configuration file.",
        discussion: """
            On the data directory of a stopped standalone daemon, --cluster converts that daemon into \
            the first server of a cluster. Its data, tokens and open uploads stay in place.

            Examples:
              ingestd init --data ./data --tls ingest.example.org
              ingestd init --data ./data --disk /mnt/d1 --disk /mnt/d2 --disk /mnt/d3 --disk /mnt/d4
              ingestd init --data ./data --cluster
              ingestd init --data ./data --join one:9096 --secret-file cluster.secret
            """)

    @OptionGroup var data: DataOption

    @Flag(help: "Create a cluster with this server as its first member.")
    var cluster = false

    @Option(help: "Join a cluster through a member's peer address, HOST:PORT.")
    var join: String?

    @Option(help: "File with the cluster secret. Default with --cluster: generate one.")
    var secretFile: String?

    @Option(
        help:
            "Default replicas per shard. Default: automatic, or with --join the member's redundancy."
    )
    var copies: Int?

    @Option(
        help: ArgumentHelp(
            "Default erasure code, e.g. 8+4. Default with --join: the member's.", valueName: "k+m"))
    var erasure: String?

    @Option(
        name: .customLong("disk"),
        help: ArgumentHelp(
            "Store shards on this disk instead of in the data directory. Repeat it for each disk.",
            valueName: "path"))
    var disks: [String] = []

    @Flag(
        help: """
            Replace a lost data directory: take over the disks with their data and default \
            redundancy. With --join, the new server takes the place of their former one. Otherwise, run \
            `ingestd recover` next. With --cluster, the secret can be a new one.
            """)
    var adopt = false

    @Option(help: "Display name of this server. Default: the host name.")
    var name: String?

    @Option(help: "Label of this server's machine. Default: the host name.")
    var host: String?

    @Option(help: "Failure domain of this server, e.g. a rack.")
    var zone: String?

    @Option(
        help: ArgumentHelp(
            "Serve the API over TLS at HOST[:PORT]: create a certificate and an admin token, and "
                + "print the client settings. Repeat it for further names, such as a load balancer's.",
            valueName: "host"))
    var tls: [String] = []

    /// With `ingestd --init`, `disks` comes from `storage.disks`, so it is not written to the file.
    var areDisksConfigured = false

    func validate() throws {
        // Some of the disks may be lost.
        let isStandalone = !cluster && join == nil && !adopt
        guard !adopt || !disks.isEmpty else { throw ValidationError("--adopt requires --disk") }
        guard !adopt || !cluster || secretFile != nil else {
            throw ValidationError(
                "--adopt --cluster requires --secret-file, with the same secret on every server. If "
                    + "it is lost, create a new one: (umask 077; ingestd secret > cluster.secret)")
        }
        if let erasure {
            let code: ErasureParameters
            do { code = try ErasureParameters(parsing: erasure) } catch {
                throw ValidationError("--erasure: \(error)")
            }
            let count = code.dataCount + code.parityCount
            guard !isStandalone || disks.count >= count else {
                throw ValidationError(
                    "--erasure \(code) requires --cluster, --join, or at least \(count) disks (--disk)"
                )
            }
        }
        if let copies {
            guard !isStandalone || disks.count >= max(1, copies) else {
                throw ValidationError(
                    "--copies requires --cluster or --join, or a --disk for each replica")
            }
            guard (1...ReplicationFactors.maximum).contains(copies) else {
                throw ValidationError("--copies must be from 1 to \(ReplicationFactors.maximum)")
            }
        }
        for (flag, value) in [("name", name), ("host", host), ("zone", zone)]
        where value?.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
            == true
        {
            throw ValidationError("--\(flag) must not contain control characters")
        }
        guard !(cluster && join != nil) else {
            throw ValidationError("--cluster and --join cannot be combined")
        }
        guard join == nil || secretFile != nil else {
            throw ValidationError(
                "--join needs --secret-file: copy cluster.secret from the data directory of a member"
            )
        }
        guard secretFile == nil || cluster || join != nil else {
            throw ValidationError("--secret-file requires --cluster or --join")
        }
    }

    typealias Membership = (secret: ClusterKeyring, file: ClusterFile, defaults: [String: String])

    func run() async throws {
        if cluster, !adopt, try isInitialized { return try await convert() }
        guard cluster || join != nil else { return try await create(nil) }
        var membership = try await readMembership()
        var replacesSecret = false
        if adopt, cluster, let secretFile {
            replacesSecret = try membership.secret.adopt(disks: disks, from: secretFile)
        }
        try await create(membership)
        if replacesSecret {
            print(
                "note: these disks were last used with another secret. Use this one on every "
                    + "server, and give the clients the new api-ca.crt and new S3 keys")
        }
    }

    /// - Parameter daemonValues: With `ingestd --init`, the settings of the daemon that starts next.
    func create(
        _ membership: Membership?, adminToken: String? = nil, daemonValues: SettingValues? = nil
    ) async throws {
        let directory = data.directory
        let credentials =
            try tls.isEmpty ? nil : APICredentials(addresses: tls, directory: directory)
        try data.checkIsNoDisk()
        guard try !isInitialized else {
            throw ValidationError(
                "\(directory) is already a data directory; choose another one, or run: "
                    + "ingestd --data \(directory)")
        }
        let identity = PeerIdentity()
        let adopted = adopt && membership == nil ? try RebuildDisks.standaloneName(of: disks) : nil
        let owner = DiskOwner(
            dataDirectory: directory, peer: identity.peer,
            cluster: membership?.secret.fingerprint ?? adopted ?? identity.peer.description,
            paths: try savedDiskPaths())
        let additions = try DiskAddition.plan(disks, for: owner, as: adopt ? .adoption : .creation)
        let isRecovering = adopt && membership?.file.joins == nil
        if !adopt, cluster, let used = additions.first(where: \.hasData) {
            throw DiskError.needsAdoption(used.path)
        }
        let paths = additions.map(\.path)
        _ = try DiskList.parse(paths.joined(separator: ","), dataDirectory: directory)
        try FileSystem.makeDirectory(directory, permissions: 0o700)
        // The configuration is written first, so only then can credentials be from an earlier attempt.
        let isRetry =
            try daemonValues != nil && FileSystem.loadStatus(data.configurationFile) != nil
        if !isRetry { try credentials?.checkFilesAreNew() }
        var defaults = membership?.defaults ?? [:]
        let former = adopt ? try ServerSettings.load(from: paths) : nil
        if let former, copies == nil, erasure == nil {
            (defaults[Setting.copies.name], defaults[Setting.erasure.name]) = (nil, nil)
            defaults.merge(former.inherited) { $1 }
        }
        // On a hard disk, the flushes of each shard take as long as several MiB of transfer.
        if !paths.isEmpty { defaults[Setting.shardSize.name] = "1GiB" }
        // A peer that joins must not change the rule of an existing cluster.
        let isNewCluster = membership != nil && !adopt
        if isNewCluster || !paths.isEmpty, membership?.file.joins == nil {
            defaults[Setting.failureDomain.name] = FailureDomain.disk.rawValue
        }
        defaults[Setting.hostTag.name] = defaultHost(in: daemonValues)
        try await saveConfiguration(credentials, disks: paths, inherited: defaults)
        let values = try daemonValues ?? loadValues()
        try credentials?.save(keyring: membership?.secret, adminToken: adminToken)
        try makeStorageID(in: directory)
        if let membership {
            let path = ClusterConfiguration.secretFile(in: directory)
            try FileSystem.saveFile(
                path, Array(membership.secret.text.utf8), permissions: 0o600)
            try membership.file.save(to: directory)
            printSecret(membership.secret)
        }
        if !paths.isEmpty { try NoShardsMarker(in: directory).save() }
        if let adopted { try AdoptionFiles(in: directory).saveName(adopted) }
        if isRecovering { try AdoptionFiles(in: directory).requireRecovery() }
        for addition in additions { try addition.apply(as: FileOwner(of: directory)) }
        for warning in owner.sharedFileSystems(among: paths) { print(warning) }
        let redundancy = try describeRedundancy(
            values, of: membership, disks: paths, isDaemon: daemonValues != nil)
        // Last: a directory with an identity is complete.
        try identity.save(to: directory)
        print("peer \(identity.peer)")
        if let former {
            former.printMissing(from: values)
        } else if adopt {
            print(
                "warning: the disks do not list this server's settings; check its default redundancy, S3, imports and backups"
            )
        }
        if let redundancy { print(redundancy) }
        let next =
            isRecovering
            ? "continue with ingestd recover, as in \"Recover in place\" in the manual"
            : "start: ingestd --data \(directory)"
        print("edit \(data.configurationFile), then \(next)")
        if let credentials { printClientSettings(credentials) }
    }
}

extension InitCommand {
    private var isInitialized: Bool {
        get throws {
            try FileSystem.loadStatus(data.directory + "/" + PeerIdentity.fileName) != nil
        }
    }

    /// The values that the flags choose, by setting name.
    var chosenSettings: [String: String] {
        var settings: [String: String] = [:]
        settings[Setting.copies.name] = copies?.description
        settings[Setting.erasure.name] = erasure
        settings[Setting.peerName.name] = name
        settings[Setting.hostTag.name] = host
        settings[Setting.zone.name] = zone
        return settings
    }

    /// The settings of the configuration file and the environment.
    func loadValues() throws -> SettingValues {
        try SettingValues.load(
            flags: [:], file: data.configurationFile, fileIsRequired: false,
            environment: ProcessInfo.processInfo.environment)
    }

    /// The host name, so that the daemons of one machine count as one server. A label that the
    /// environment or a daemon's flag gives takes its place, and an empty one means none.
    func defaultHost(in values: SettingValues?) -> String? {
        guard host == nil else { return nil }
        let isOverridden = values.map { $0.file(deciding: .hostTag) == nil } ?? false
        let given =
            isOverridden
            ? values?.text(.hostTag) : ProcessInfo.processInfo.environment[Setting.hostTag.variable]
        let label = given ?? ProcessInfo.processInfo.hostName
        return label.isEmpty ? nil : label
    }

    func printSecret(_ secret: ClusterKeyring) {
        let path = ClusterConfiguration.secretFile(in: data.directory)
        print("cluster \(secret.fingerprint), secret in \(path)")
    }

    func printClientSettings(_ credentials: APICredentials) {
        print("client settings (copy both files to remote clients):")
        for line in credentials.clientExports { print(line) }
        for warning in credentials.warnings { print("warning: \(warning)") }
    }

    /// What a peer that joins takes from a member. It leaves the failure domain `host` unset,
    /// because declaring that would prevent a later change on the other peers.
    static func defaults(from member: ClusterInfo, withRedundancy: Bool = true) -> [String: String]
    {
        var defaults = withRedundancy ? member.inheritedSettings : [:]
        if member.failureDomain == FailureDomain.disk.rawValue {
            defaults[Setting.failureDomain.name] = member.failureDomain
        }
        return defaults
    }

    /// Writes the configuration file. An existing file is kept and must agree with the flags.
    private func saveConfiguration(
        _ credentials: APICredentials?, disks: [String], inherited: [String: String]
    ) async throws {
        let path = data.configurationFile
        var settings = chosenSettings.merging(credentials?.settings ?? [:]) { $1 }
        if !disks.isEmpty && !areDisksConfigured {
            settings[Setting.disks.name] = disks.joined(separator: ", ")
        }
        guard try FileSystem.loadStatus(path) != nil else {
            settings.merge(inherited) { own, _ in own }
            try FileSystem.saveFile(path, Array(Setting.commentedFile(with: settings).utf8))
            return
        }
        let saved = try SettingValues.load(
            flags: [:], file: path, fileIsRequired: true, environment: [:])
        let hasHost = !saved.text(.hostTag).isEmpty
        for (name, value) in inherited.sorted(by: <) where name != Setting.hostTag.name || !hasHost
        {
            print("keeping \(path); check that it has \(name): \(value)")
        }
        let missing = Setting.all.compactMap { setting -> String? in
            guard let value = settings[setting.name], value != saved.text(setting) else {
                return nil
            }
            return "\(setting.name): \(value)"
        }
        guard missing.isEmpty else {
            let problem =
                "\(path) already exists; move it away, or set \(missing.joined(separator: ", "))"
            throw ValidationError(
                ([problem] + (saved.upgrade?.warnings ?? [])).joined(separator: "\n"))
        }
    }

    /// The disks in a configuration file that the operator or an interrupted `init` has written.
    private func savedDiskPaths() throws -> [String] {
        if disks.isEmpty { return [] }
        guard try FileSystem.loadStatus(data.configurationFile) != nil else { return [] }
        let text = try SettingValues.readFile(data.configurationFile)[Setting.disks.name] ?? ""
        return try DiskList.parse(
            areDisksConfigured ? disks.joined(separator: ",") : text, dataDirectory: data.directory)
    }

    /// An `init` that was cut off has left its own; nothing has been stored under it yet.
    private func makeStorageID(in directory: String) throws {
        let isUsed = try FileSystem.loadStatus(DataOption.stateFile(in: directory)) != nil
        let known = isUsed ? nil : try? StorageID.load(from: directory)
        if known == nil { try StorageID.random().save(to: directory) }
    }

    /// The secret, and what is known of the cluster; asks the member to join through.
    private func readMembership() async throws -> Membership {
        var secret =
            try secretFile.map { try ClusterKeyring.load(from: $0) } ?? ClusterKeyring(.random())
        var file = ClusterFile(joins: join)
        var defaults: [String: String] = [:]
        if let join {
            let credentials = try secret.makeVisitorCredentials()
            let workers = try WorkerPool(name: "join", threadCount: 1)
            defer { workers.shutDown() }
            let info = try await PeerClient(credentials: credentials, workers: workers)
                .clusterInfo(at: join)
            secret = secret.named(by: info)
            try info.check(cluster: secret.fingerprint, now: .wallClock())
            try secret.checkS3Keys(against: info)
            try await EtcdCompatibility.checkJoin(
                endpoints: info.endpoints, credentials: credentials,
                log: Logger.daemon(.warning, isJSON: false))
            file.endpoints = info.endpoints
            // An erasure code would take precedence over --copies.
            defaults = Self.defaults(from: info, withRedundancy: copies == nil)
            if defaults[Setting.failureDomain.name] == nil, !disks.isEmpty {
                print(
                    "note: this cluster's failure domain is host, so a shard has at most one file "
                        + "on this server; see cluster.failure-domain")
            }
        }
        return (secret, file, defaults)
    }
}

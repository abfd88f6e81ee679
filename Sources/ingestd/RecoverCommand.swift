import ArgumentParser
import ClusterCore
import EtcdSupervisor
import Logging
import PeerRuntime
import PeerTransport
import PosixIO
import Recovery

struct RecoverCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover",
        abstract: "Recover a cluster or a daemon that has permanently lost its state or quorum.",
        discussion: """
            Stop all servers first. Every form can be interrupted and repeated, and the result deletes \
            no file by itself until `ingest-cli recovery finish`.

            If the state is lost, --from-disks rebuilds it from the records on the disks and leaves \
            the shards in place. Replace a lost data directory with `ingestd init --adopt` first.

            Example, on every server but the first:
              ingestd recover --data ./data --survey two.survey

            On the first (10.0.0.1), with copies of these files:
              ingestd recover --data ./data --from-disks --with two.survey --with three.survey
              ingestd --data ./data

            Then on every other server:
              ingestd recover --data ./data --join 10.0.0.1:9096
              ingestd --data ./data

            If only quorum is lost, use --force-new-cluster instead of the first two steps, on the \
            voter with the highest applied index (see ingestd state check). Commands that only the \
            lost servers had are lost. Versions and draft writes that the state lacks are restored from \
            this server's root records, and from roots and journal in collected/PEER.
            """)

    @OptionGroup var settings: SettingOptions

    @Flag(help: "Rebuild the state from the disks of this server and of those given with --with.")
    var fromDisks = false

    @Option(
        help: ArgumentHelp("Describe this server's disks in a file, for --with.", valueName: "file")
    )
    var survey: String?

    @Option(
        name: .customLong("with"),
        help: ArgumentHelp(
            "With --from-disks: the survey of another server. Repeat it for each.",
            valueName: "file"))
    var surveys: [String] = []

    @OptionGroup var disks: RebuildDiskOptions

    @Flag(help: "Make this server the only voter, keeping its etcd data.")
    var forceNewCluster = false

    @Flag(
        help: """
            With --force-new-cluster: start an empty etcd from this server's applied state. Use it if \
            the server was not a voter or its etcd does not start. Unapplied commands are lost \
            unless its etcd can still be read.
            """)
    var fromState = false

    @Option(
        help: ArgumentHelp(
            """
            A directory created by `ingestd backup`, or backup.directory for its newest backup. With \
            --from-disks, it adds the tokens. With --force-new-cluster, an empty etcd starts from its \
            state, without later versions; prefer --from-disks.
            """, valueName: "backup"))
    var fromBackup: String?

    @Option(help: "Join the recovered server at HOST:PORT (its peer port).")
    var join: String?

    func validate() throws {
        guard [forceNewCluster, join != nil, fromDisks, survey != nil].count(where: { $0 }) == 1
        else {
            throw ValidationError(
                "specify either --force-new-cluster or --join HOST:PORT, or --from-disks or --survey FILE"
            )
        }
        guard fromDisks || surveys.isEmpty else {
            throw ValidationError("--with requires --from-disks")
        }
        guard fromDisks || survey != nil || disks.paths.isEmpty && !disks.skipMissingDisks else {
            throw ValidationError(
                "--disk and --skip-missing-disks require --from-disks or --survey")
        }
        guard forceNewCluster || !fromState else {
            throw ValidationError("--from-state requires --force-new-cluster")
        }
        guard fromBackup == nil || fromDisks || forceNewCluster && !fromState else {
            throw ValidationError(
                "--from-backup requires --force-new-cluster or --from-disks, and cannot be combined with --from-state"
            )
        }
    }

    func run() async throws {
        let directory = settings.data.directory
        let lock = try DirectoryLock(directory)
        defer { withExtendedLifetime(lock) {} }
        let values = try await settings.values()
        let configuration = try settings.configuration(values)
        try checkForm(against: configuration)
        let identity = try PeerIdentity.load(from: directory)
        let backup = try fromBackup.map { try Backup.find(in: $0, of: nil) }
        if let backup, fromDisks { try check(backup, belongsTo: configuration.cluster) }

        let log = Logger.daemon(.warning, isJSON: false)
        let workers = try WorkerPool(name: "recover", threadCount: 1)
        defer { workers.shutDown() }
        let cluster = try configuration.cluster.map {
            try ClusterConnection(configuration, $0, identity: identity, workers: workers, log: log)
        }
        func pipeline(_ server: RecoveringServer) -> RecoveryPipeline {
            RecoveryPipeline(
                server, backup: backup, log: cluster.map { ($0.managed, $0.makeLog) }
            ) { print($0) }
        }
        let start = "ingestd --data \(directory)"
        if let survey {
            try await disks.withServer(configuration, values, peer: identity.peer) {
                try FileSystem.saveFile(
                    survey, await $0.surveyForOtherServer { print($0) }.encoded(),
                    permissions: 0o600)
            }
            print(
                "saved in \(survey); on the first server, pass it to: ingestd recover --from-disks --with"
            )
        } else if fromDisks {
            try await disks.withServer(configuration, values, peer: identity.peer) {
                try await pipeline($0).run(from: .disks(surveys: surveys, keepsTokens: true))
            }
            print(
                "start: \(start)"
                    + (cluster == nil
                        ? "" : "; then, on each other server: ingestd recover --join HOST:PORT"))
        } else if let join, let cluster {
            let own = pipeline(try RecoveringServer(configuration, peer: identity.peer))
            guard case .managed(var file) = cluster.settings.etcd, let etcd = cluster.managed else {
                try own.discardState()
                return print("start this server with: \(start)")
            }
            let info = try await cluster.peers.clusterInfo(at: join)
            try info.check(cluster: cluster.settings.secret.fingerprint, now: .wallClock())
            try cluster.settings.secret.checkS3Keys(against: info)
            try await EtcdCompatibility.checkJoin(
                endpoints: info.endpoints, credentials: cluster.credentials, log: log)
            try inheritDefaults(from: info, configuration, values)
            try own.discardState {
                (file.joins, file.endpoints, file.hasMember) = (join, info.endpoints, true)
                try file.save(to: directory)
                try etcd.settings.forget()
            }
            print("this server will join \(join); start it with: \(start)")
        } else {
            let applied = try await pipeline(RecoveringServer(configuration, peer: identity.peer))
                .run(from: backup == nil ? .ownState(keepsLog: !fromState) : .backup)
            print("recovered at log index \(applied); start with: \(start)")
        }
    }

    private func checkForm(against configuration: DaemonConfiguration) throws {
        let directory = configuration.dataDirectory
        switch (configuration.cluster?.etcd, fromDisks || survey != nil) {
        case (nil, true):
            guard survey == nil, surveys.isEmpty else {
                throw ValidationError(
                    "\(directory) belongs to a standalone daemon, which needs only --from-disks")
            }
            try RebuildCommand.checkIsAlone(directory)
        case (_, true), (.managed, _): break
        case (.given, _) where join != nil: break
        default:
            throw ValidationError("\(directory) does not belong to a cluster with managed etcd")
        }
    }

    /// The tokens of another cluster must not become valid here.
    private func check(_ backup: String, belongsTo cluster: ClusterConfiguration?) throws {
        guard let cluster, case let path = ClusterConfiguration.secretFile(in: backup),
            try FileSystem.loadStatus(path) != nil,
            try ClusterKeyring.load(from: path).fingerprint != cluster.secret.fingerprint
        else { return }
        throw RecoveryError.otherCluster(backup)
    }

    /// A new data directory gets the cluster's default redundancy, unless its disks have told its own.
    private func inheritDefaults(
        from info: ClusterInfo, _ configuration: DaemonConfiguration, _ values: SettingValues
    ) throws {
        let inherited = info.inheritedSettings
        guard !inherited.isEmpty, configuration.server.inherited.isEmpty,
            let file = values.file(deciding: .erasure),
            try AdoptionFiles(in: configuration.dataDirectory).needsRecovery,
            try ServerSettings.load(from: configuration.disks.paths) == nil
        else { return }
        try ConfigurationEdit(inherited, in: file).save()
        for (name, value) in inherited.sorted(by: <) { print("inherited \(name): \(value)") }
    }
}

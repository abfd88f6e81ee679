import ArgumentParser
import CShims
import ClusterCore
import Foundation
import Logging
import Multiformats
import Pinset
import PosixIO

@main
struct IngestDaemon: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ingestd",
        abstract: "Ingest large datasets over HTTP and store them as content-addressed shards.",
        version: Version.text,
        subcommands: [
            InitCommand.self, RunCommand.self, SecretCommand.self, StateCommand.self,
            BackupCommand.self, RestoreCommand.self, RecoverCommand.self, RebuildCommand.self,
            CheckConfigCommand.self,
        ],
        defaultSubcommand: RunCommand.self)
}

/// Where a daemon keeps everything.
struct DataOption: ParsableArguments {
    @Option(name: .customLong("data"), help: "The data directory.")
    var directory: String = ProcessInfo.processInfo.environment["INGESTD_DATA"] ?? "./ingestd-data"

    var configurationFile: String { directory + "/ingestd.yaml" }
    var stateFile: String { DataOption.stateFile(in: directory) }

    static func stateFile(in directory: String) -> String { directory + "/" + stateFileName }

    static let stateFileName = "state.sqlite"
}

struct InitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "init",
        abstract: "Makes a data directory with an identity and a commented configuration file.")

    @OptionGroup var data: DataOption

    @Flag(help: "Begin a cluster, whose first peer this is.")
    var cluster = false

    @Option(help: "HOST:PORT of the peer port of a member of the cluster to join.")
    var join: String?

    @Option(help: "File with the secret of that cluster. Without it, --cluster makes a new one.")
    var secretFile: String?

    func validate() throws {
        guard !(cluster && join != nil) else {
            throw ValidationError("--cluster begins a cluster, --join joins one; give one of them")
        }
        guard join == nil || secretFile != nil else {
            throw ValidationError(
                "--join needs --secret-file: copy cluster.secret from the data directory of a member"
            )
        }
        guard secretFile == nil || cluster || join != nil else {
            throw ValidationError("--secret-file goes with --cluster or --join")
        }
    }

    func run() async throws {
        let directory = data.directory
        let membership = cluster || join != nil ? try await readMembership() : nil
        try FileSystem.makeDirectory(directory, permissions: 0o700)
        guard try FileSystem.loadStatus(directory + "/" + PeerIdentity.fileName) == nil else {
            throw ValidationError(
                "\(directory) is a data directory already; choose another one, or run: "
                    + "ingestd --data \(directory)")
        }
        if try FileSystem.loadStatus(data.configurationFile) == nil {
            try FileSystem.saveFile(data.configurationFile, Array(Setting.commentedFile.utf8))
        }
        try makeStorageID(in: directory)
        if let membership {
            let path = ClusterConfiguration.secretFile(in: directory)
            try FileSystem.saveFile(
                path, Array((membership.secret.text + "\n").utf8), permissions: 0o600)
            try membership.file.save(to: directory)
            print("cluster \(membership.secret.fingerprint), secret in \(path)")
        }
        // Last: a directory with an identity is complete.
        let identity = PeerIdentity()
        try identity.save(to: directory)
        print("peer \(identity.peer)")
        print("edit \(data.configurationFile), then start: ingestd --data \(directory)")
    }
}

extension InitCommand {
    /// An `init` that was cut off has left its own; nothing has been stored under it yet.
    private func makeStorageID(in directory: String) throws {
        let isUsed = try FileSystem.loadStatus(DataOption.stateFile(in: directory)) != nil
        let known = isUsed ? nil : try? StorageID.load(from: directory)
        if known == nil { try StorageID.random().save(to: directory) }
    }

    /// The secret, and what is known of the cluster; asks the member to join through.
    private func readMembership() async throws -> (secret: ClusterSecret, file: ClusterFile) {
        let secret = try secretFile.map { try ClusterSecret.load(from: $0) } ?? .random()
        var file = ClusterFile(joins: join)
        if let join {
            let credentials = try PeerCredentials(
                secret: secret, identity: PeerIdentity(), now: Date())
            let workers = try WorkerPool(name: "join", threadCount: 1)
            defer { workers.shutDown() }
            let info = try await PeerClient(credentials: credentials, workers: workers)
                .clusterInfo(at: join)
            try info.check(cluster: secret.fingerprint, now: .wallClock())
            file.endpoints = info.endpoints
        }
        return (secret, file)
    }
}

struct SecretCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "secret",
        abstract: "Print a new cluster secret.",
        discussion: "Example:\n  (umask 077; ingestd secret > cluster.secret)")

    func run() {
        print(ClusterSecret.random().text)
    }
}

struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Run the daemon until SIGTERM or SIGINT.",
        discussion: "Example:\n  ingestd --init --data ./data --capacity 500GiB")

    @OptionGroup var settings: SettingOptions

    @Flag(name: .customLong("init"), help: "Create the data directory if it does not exist.")
    var makesDirectory = false

    @Flag(
        help:
            "Start with a replacement disk and mark this peer's previous replicas as lost."
    )
    var replaceStorage = false

    func run() async throws {
        // Receive buffers of 256 KiB and blocks of 1 MiB are reused instead of mapped anew.
        cshims_tune_malloc(64 << 20, 128 << 20, 2)
        OpenFileLimit.raise()
        let directory = settings.data.directory
        if makesDirectory, try FileSystem.loadStatus(directory + "/" + PeerIdentity.fileName) == nil
        {
            try await InitCommand.parse(["--data", directory]).run()
        }
        let configuration = try await settings.load()
        let log = Logger.daemon(configuration.logLevel, isJSON: configuration.logsJSON)
        do {
            try await Daemon(
                configuration: configuration, replacesStorage: replaceStorage, log: log
            ).run()
        } catch let error as PeerRemoved {
            log.notice("\(error)")
            throw Self.removedExitCode
        }
    }

    /// Known to the systemd unit: starting again would undo the removal.
    private static let removedExitCode = ExitCode(7)
}

enum Version {
    static let text = "0.1.0"
}

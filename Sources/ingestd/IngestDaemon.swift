import ArgumentParser
import ClusterCore
import Foundation
import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import PeerTransport
import Pinset
import PosixIO
import ShardStorage
import Telemetry

@main
struct IngestDaemon: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ingestd",
        abstract: "Ingest large datasets over HTTP and store them as content-addressed shards.",
        version: Version.text,
        subcommands: [
            InitCommand.self, RunCommand.self, DisksCommand.self, SecretCommand.self,
            TLSCommand.self, StateCommand.self,
            BackupCommand.self, RestoreCommand.self, RecoverCommand.self, RebuildCommand.self,
            ReassembleCommand.self, CheckConfigCommand.self,
        ],
        defaultSubcommand: RunCommand.self)

    static func main() async {
        PrivateAccess.restrictNewFiles()
        do {
            try Invocation.checkIsUTF8()
            var command = try parseNamingUnknownOptions(Array(CommandLine.arguments.dropFirst()))
            try MissingAlgorithms.check()
            try XXHashLibrary.check()
            if var asynchronous = command as? any AsyncParsableCommand {
                try await asynchronous.run()
            } else {
                try command.run()
            }
        } catch {
            let message = fullMessage(for: error)
            guard exitCode(for: error) == .success, !message.isEmpty else { exit(withError: error) }
            print(help(from: message))
            if message == Version.text, let warning = BuildKind.warning {
                FileHandle.standardError.write(Data("warning: \(warning)\n".utf8))
            }
        }
    }

    /// Like `parseAsRoot`, but a mistyped option is reported in place of what follows from it.
    static func parseNamingUnknownOptions(_ arguments: [String]) throws -> any ParsableCommand {
        do {
            return try parseAsRoot(arguments)
        } catch {
            guard exitCode(for: error) != .success,
                let message = UnknownOption.message(for: arguments, description: _dumpHelp())
            else { throw error }
            throw ValidationError(message)
        }
    }

    /// Only the help of `run` lists the daemon's flags.
    static func help(from message: String) -> String {
        var help = HelpText(message)
        if !message.contains("USAGE: ingestd run ") {
            help.abbreviate(
                group: SettingFlags.title,
                as: "See `ingestd run --help`. They override the settings.")
        }
        return help.description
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
            "Start with a replacement disk and mark this server's previous replicas as lost."
    )
    var replaceStorage = false

    func run() async throws {
        // Tools send it to request a reload, which happens by itself when a file changes.
        signal(SIGHUP, SIG_IGN)
        ProcessTuning.sizeEventLoops()
        OpenFileLimit.raise()
        // Before the first fsync, which creates its timer.
        DaemonMetrics.bootstrap()
        let directory = settings.data.directory
        do { try settings.data.checkIsNoDisk() } catch let error as DirectoryIsDisk {
            Logger.daemon(.error, isJSON: false).error("\(error)")
            throw Self.removedExitCode
        }
        var piped: SettingValues?
        if makesDirectory, try FileSystem.loadStatus(directory + "/" + PeerIdentity.fileName) == nil
        {
            // Joining a cluster starts threads before there is a configuration.
            ProcessTuning.tuneAllocator(for: .automatic())
            let values = try await settings.values(requiringFile: false)
            // A pipe can be read only once.
            if let file = settings.file, try FileSystem.loadStatus(file)?.kind == .other {
                piped = values
            }
            try await InitCommand.run(
                InitEnvironment(ProcessInfo.processInfo.environment), settings: settings,
                values: values)
        }
        try IssuedCertificate.completeReplacement(in: directory)
        let configuration =
            if let piped { try settings.configuration(piped) } else { try await settings.load() }
        let descriptors = configuration.descriptorBudget
        try descriptors.checkMinimum()
        DescriptorBudget.current = descriptors
        MemoryBudget.current = configuration.memory
        ProcessTuning.tuneAllocator(for: configuration.memory)
        let names = HolderNames()
        let log = Logger.daemon(
            configuration.logLevel, isJSON: configuration.logsJSON, names: names)
        if let warning = BuildKind.warning { log.notice("\(warning)") }
        for warning in configuration.warnings { log.warning("\(warning)") }
        let removal = RemovalMarker(in: configuration.dataDirectory)
        guard try !removal.exists else {
            log.error("\(removal.explanation)")
            throw Self.removedExitCode
        }
        // A mistyped path must stay as it is.
        if try FileSystem.loadStatus(directory + "/" + PeerIdentity.fileName) != nil {
            PrivateAccess.restrictStorage(at: directory, log: log)
        }
        configuration.upgrade?.run(log: log)
        do {
            try await Daemon(
                configuration: configuration, replacesStorage: replaceStorage, log: log,
                names: names
            ).run()
        } catch let error as PeerRemoved {
            log.notice("\(error)")
            // Not earlier: until now the others may have needed this peer's vote, also after a restart.
            do {
                try removal.save()
            } catch {
                log.error(
                    "cannot record the removal",
                    metadata: ["error": "\(error)"])
            }
            throw Self.removedExitCode
        }
    }

    /// The systemd unit does not restart after this status.
    private static let removedExitCode = ExitCode(7)
}

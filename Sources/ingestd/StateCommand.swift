import ArgumentParser
import ClusterCore
import Foundation
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Recovery
import ReplicatedLog
import ShardStorage

struct StateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "state",
        abstract: "Check, export, import or reset a server's state.",
        discussion: """
            The state holds pins, drafts, shard allocations, uploads and tokens.

            Example:
              ingestd state export --data /var/lib/ingestd state.ndjson
            """,
        subcommands: [Check.self, Export.self, Verify.self, Import.self, Cleanup.self])

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Replay a stopped server's archived commands and check the state after each.",
            discussion: """
                Prints one line of JSON. Exits with status 4 if a command violates an invariant, if \
                the replay does not produce the saved state, or if that state does not load from \
                its own snapshot.

                Example:
                  ingestd state check --data /var/lib/ingestd
                """)

        @OptionGroup var data: DataOption

        func run() async throws {
            guard try FileSystem.loadStatus(data.directory)?.kind == .directory else {
                throw DaemonError.noDataDirectory(data.directory)
            }
            let lock = try DirectoryLock(data.directory)
            defer { withExtendedLifetime(lock) {} }
            let store = try StateStore(path: data.stateFile, retention: .everything)
            do {
                let audit = try await StateAudit(
                    of: store, snapshots: try SnapshotFiles(dataDirectory: data.directory))
                try store.close()
                print(try Report(audit).line)
            } catch let error as StateAuditError {
                FileHandle.standardError.write(Data("Error: \(error)\n".utf8))
                throw ExitCode(4)
            }
        }
    }

    struct Export: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "export", abstract: "Export the state as JSON lines.",
            discussion: """
                The export is a consistent snapshot, even while the daemon is running.

                Example:
                  ingestd state export --data /var/lib/ingestd state.ndjson
                """)

        @OptionGroup var data: DataOption

        @Argument(help: "File to create. It must not exist.")
        var file: String

        func run() async throws {
            guard try FileSystem.loadStatus(file) == nil else {
                throw ValidationError("\(file) already exists; choose a new file name")
            }
            guard try FileSystem.loadStatus(data.stateFile) != nil else {
                throw DaemonError.noDataDirectory(data.directory)
            }
            // The daemon writes to its own; to open that would look like a second daemon.
            let copy = file + FileSystem.unfinishedSuffix
            try StateStore.copy(from: data.stateFile, to: copy)
            let store = try StateStore(path: copy)
            try await store.saveSnapshot(to: file)
            try store.close()
            try FileSystem.removeFile(copy)
            print("saved in \(file)")
        }
    }

    struct Verify: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify", abstract: "Verify a file written by `state export`.",
            discussion: """
                Prints the log index and the number of roots, shards and servers.

                Example:
                  ingestd state verify state.ndjson
                """)

        @Argument(help: "File written by `ingestd state export`.")
        var file: String

        func run() throws {
            let state = try StateSnapshot.load(from: file)
            print(
                "the state at log index \(state.appliedIndex) is intact: \(state.rootCount) roots, "
                    + "\(state.shardCount) shards, \(state.members.count) peers")
        }
    }

    struct Import: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "import",
            abstract: "Replace a standalone server's state with an exported one.",
            discussion: """
                Stop the daemon first. The existing state is moved to former-state-N in the data \
                directory. An export that predates roots on this disk is rejected, because their \
                shards would be deleted.

                Example:
                  ingestd state import --data /var/lib/ingestd state.ndjson
                """)

        @OptionGroup var settings: SettingOptions

        @Argument(help: "File written by `ingestd state export`.")
        var file: String

        func run() async throws {
            let directory = settings.data.directory
            let lock = try DirectoryLock(directory)
            defer { withExtendedLifetime(lock) {} }
            let configuration = try await settings.load()
            guard configuration.cluster == nil else {
                throw ValidationError(
                    "\(directory) belongs to a cluster; only a standalone server can import a state"
                )
            }
            let state = try StateSnapshot.load(from: file)
            let own = try PeerIdentity.load(from: directory).peer
            guard state.peer(own) != nil else {
                throw ValidationError("\(file) does not list this directory's server \(own)")
            }
            try await RecoveryPipeline(RecoveringServer(configuration, peer: own)) { print($0) }
                .run(from: .export(state, path: file))
            print("start: ingestd --data \(directory)")
        }
    }

    struct Cleanup: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cleanup",
            abstract:
                "Reset a cluster server's state, so that it fetches the cluster's at the next start.",
            discussion: """
                Stop the daemon first. The identity and shards are kept, and the state is moved to \
                former-state-N in the data directory. On a standalone server, use `ingestd rebuild`.

                Example:
                  ingestd state cleanup --data /var/lib/ingestd
                """)

        @OptionGroup var settings: SettingOptions

        func run() async throws {
            let directory = settings.data.directory
            let lock = try DirectoryLock(directory)
            defer { withExtendedLifetime(lock) {} }
            guard try await settings.load().cluster != nil else {
                try RebuildCommand.checkIsAlone(directory)
                throw ValidationError(
                    "\(directory) belongs to a standalone server; use `ingestd rebuild`"
                )
            }
            let former = try StateFiles(in: directory).setAside()
            try FileSystem.synchronizeDirectory(directory)
            print(
                former.map { "moved the previous state to \($0)" } ?? "there is no state to reset")
            print("start: ingestd --data \(directory)")
        }
    }

    private struct Report: Encodable {
        var commands: Int
        var appliedIndex: String
        var digest: String
        /// The largest share of a capacity that was ever used or reserved.
        var fullest: Double

        enum CodingKeys: String, CodingKey {
            case commands
            case appliedIndex = "applied_index"
            case digest
            case fullest
        }

        init(_ audit: StateAudit) {
            commands = audit.commandCount
            appliedIndex = audit.appliedIndex.description
            digest = Hexadecimal.text(audit.digest)
            fullest = Double(audit.fullestMillionths) / 1_000_000
        }

        var line: String {
            get throws { String(decoding: try JSONBody.encode(self), as: UTF8.self) }
        }
    }
}

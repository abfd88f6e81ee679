import ArgumentParser
import ClusterCore
import EtcdSupervisor
import Foundation
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Recovery
import ShardStorage

struct BackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup",
        abstract: "Copy this server's identity, secrets, settings and state to a new directory.",
        discussion: """
            The daemon may be running. The backup contains no shards. It includes the files \
            created by `init --tls`, but no other certificate or token files. Keep it private: \
            anyone who can read it can impersonate this server.

            Example:
              ingestd backup --data /var/lib/ingestd /backups/monday
            """)

    @OptionGroup var data: DataOption

    @Argument(help: "Backup directory to create. It must not exist.")
    var folder: String

    func run() throws {
        // The backup is written under a sibling name first.
        var folder = self.folder
        while folder.count > 1, folder.hasSuffix("/") { folder.removeLast() }
        guard try FileSystem.loadStatus(folder) == nil else {
            throw ValidationError("\(folder) already exists; use a new directory for each backup")
        }
        guard try FileSystem.loadStatus("\(data.directory)/\(PeerIdentity.fileName)") != nil else {
            throw DaemonError.noDataDirectory(data.directory)
        }
        try Backup.save(data.directory, to: folder)
        print("saved in \(folder); to restore it: ingestd restore --data DIRECTORY \(folder)")
    }
}

struct RestoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore",
        abstract: "Restore the files that a data directory is missing from a backup.",
        discussion: """
            Stop the daemon first. Existing files are never overwritten. The default redundancy is \
            the one that the disks have recorded, if that differs from the backup's. A cluster server gets its \
            state from the other servers when it starts. If no server has a state, continue with \
            `ingestd recover --from-disks`.

            A standalone server gets the backup's state, updated with any newer root records on \
            disk. The output lists each pin and token that was recovered, revived, deleted or lost. \
            Tokens return to their state in the backup, except those that the file revoked-tokens \
            lists. An elapsed expiry is discarded, and the daemon deletes no file by itself until \
            `ingest-cli recovery finish`. A corrupt state is moved to former-state-N in the data \
            directory.

            Example:
              ingestd restore --data /var/lib/ingestd /backups/monday
            """)

    @OptionGroup var settings: SettingOptions

    @Argument(
        help: "Directory created by `ingestd backup`, or backup.directory for its newest backup.")
    var folder: String

    @Option(
        help:
            "Peer address (HOST:PORT) to join, if none of the servers in the backup is reachable."
    )
    var join: String?

    @OptionGroup var disks: RebuildDiskOptions

    func run() async throws {
        let directory = settings.data.directory
        let folder = try Backup.find(in: folder, of: knownIdentities())
        guard try FileSystem.loadStatus("\(folder)/\(PeerIdentity.fileName)") != nil else {
            throw RebuildError.badBackup(
                path: folder, cause: "it is not a directory created by `ingestd backup`")
        }
        try settings.data.checkIsNoDisk()
        let saved = try PeerIdentity.load(from: folder)
        try FileSystem.makeDirectory(directory, permissions: 0o700)
        let lock = try DirectoryLock(directory)
        defer { withExtendedLifetime(lock) {} }
        if try FileSystem.loadStatus("\(directory)/\(PeerIdentity.fileName)") != nil,
            try PeerIdentity.load(from: directory).peer != saved.peer
        {
            throw ValidationError(
                "\(directory) belongs to a different server than the backup; restore into another directory"
            )
        }
        func restore(_ name: String) throws {
            guard try FileSystem.loadStatus("\(directory)/\(name)") == nil,
                try Backup.copy(name, from: folder, to: directory)
            else { return }
            print("restored \(name)")
            if name == "cluster.secret" {
                print(
                    "if the secret has been rotated since the backup, follow \"Rotate a stopped "
                        + "daemon\" in the manual before you start the daemon")
            }
            guard name == APICredentials.tokenFileName else { return }
            print(
                "warning: every token in the backup's \(name) is valid again; to revoke those that you had "
                    + "deleted since, delete them from \(directory)/\(name) before you start the daemon"
            )
        }
        // The identity is restored last, so an interrupted restore repeats this.
        let isNew = try FileSystem.loadStatus("\(directory)/\(PeerIdentity.fileName)") == nil
        for name in Backup.files.dropFirst() { try restore(name) }
        if isNew { try await updateSettingsFromDisks() }
        if var file = try ClusterFile.load(from: directory) {
            // It began the cluster, or joined it, before; the backup may be from before that.
            file.hasMember = true
            file.joins = join ?? file.joins
            try file.save(to: directory)
        }
        let values = try await settings.values()
        let configuration = try settings.configuration(values)
        func listDisks() throws {
            let owner = DiskOwner(configuration, peer: saved.peer)
            let paths = try disks.paths.map(DiskAddition.absolutePath)
            if let blank = try paths.first(where: { try DiskLabel.load(from: $0) == nil }) {
                throw RebuildDiskError.noLabel(blank)
            }
            let unlisted = paths.filter { !owner.paths.contains($0) }
            if !unlisted.isEmpty { try owner.add(unlisted, in: values) }
        }
        if configuration.cluster != nil {
            try listDisks()
            print(
                "pins and cluster-wide tokens were not restored: this server gets them from the cluster"
            )
            print(
                "if every server has lost its state, follow \"Recover in place\" in the manual: ingestd "
                    + "recover --from-disks, with the surveys of all other servers and --from-backup \(folder)"
            )
        } else if try StateFiles(in: directory).loadUsableIndex(report: { print($0) }) == nil {
            try await disks.withServer(configuration, values, peer: saved.peer) {
                try await RecoveryPipeline($0, backup: folder) { print($0) }.run(
                    from: .disks(surveys: [], keepsTokens: false))
            }
            print("restored \(DataOption.stateFileName)")
        } else {
            try listDisks()
            print("kept the existing \(DataOption.stateFileName); pins and tokens are unchanged")
        }
        // Behind the state: a directory with an identity is complete.
        try restore(PeerIdentity.fileName)
        print("start: ingestd --data \(directory)")
    }

    /// The disks know the settings that were changed after the backup.
    private func updateSettingsFromDisks() async throws {
        let values = try await settings.values()
        let paths =
            try settings.configuration(values).disks.paths
            + disks.paths.map(DiskAddition.absolutePath)
        guard let former = try ServerSettings.load(from: paths) else { return }
        try former.restoreRedundancy(in: values)
        former.printMissing(from: try await settings.values())
    }

    /// The peer that the data directory or the named disks belong to, if they tell.
    private func knownIdentities() throws -> Set<PeerID> {
        let directory = settings.data.directory
        guard try FileSystem.loadStatus("\(directory)/\(PeerIdentity.fileName)") == nil else {
            return [try PeerIdentity.load(from: directory).peer]
        }
        return Set(try disks.paths.compactMap { try DiskLabel.load(from: $0)?.owner })
    }
}

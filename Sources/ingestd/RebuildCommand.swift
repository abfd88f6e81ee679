import ArgumentParser
import EtcdSupervisor
import Foundation
import Multiformats
import PeerRuntime
import PosixIO
import Recovery
import ShardStorage

struct RebuildCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebuild",
        abstract: "Rebuild a standalone server's lost state from its root records and shards.",
        discussion: """
            Stop the daemon first. An existing state is moved to former-state-N in the data \
            directory. The output lists each pin that was recovered, revived or lost. An elapsed \
            expiry is discarded, so that its data is not deleted at the next start.

            Datasets keep their versions, drafts, tags and policies, and a new token with an owner's \
            name gets that owner's datasets. Retention that would remove a version is turned off. \
            The daemon deletes no file by itself until `ingest-cli recovery finish`.

            Tokens created with `ingest-cli tokens add`, open uploads, the upload history and \
            read-only mode are lost. If you have a backup, use `ingestd restore`, which keeps \
            tokens. On a cluster server, use `ingestd state cleanup`.

            Shards on disks stay in place. If the whole data directory is lost, name each remaining \
            disk with --disk; the command then creates the directory.

            To recover a cluster, use `ingestd recover`. To turn its roots into a standalone daemon \
            instead, copy shards, roots and journal from each server to collected/PEER in a new data \
            directory first. Of several replicas, an intact one is kept. Erasure-coded shards are \
            decoded from their fragments.

            Example:
              ingestd rebuild --data /var/lib/ingestd
            """)

    @OptionGroup var settings: SettingOptions
    @OptionGroup var disks: RebuildDiskOptions

    func run() async throws {
        let directory = settings.data.directory
        try await createDirectoryIfNeeded()
        let lock = try DirectoryLock(directory)
        defer { withExtendedLifetime(lock) {} }
        let values = try await settings.values()
        let configuration = try settings.configuration(values)
        guard configuration.cluster == nil else {
            throw ValidationError(
                "\(directory) belongs to a cluster; run `ingestd state cleanup`, then start the daemon"
            )
        }
        try Self.checkIsAlone(directory)
        try await disks.withServer(
            configuration, values, peer: PeerIdentity.load(from: directory).peer
        ) {
            try await RecoveryPipeline($0) { print($0) }.run(
                from: .disks(surveys: [], keepsTokens: false))
        }
        print("start: ingestd --data \(directory)")
    }

    private func createDirectoryIfNeeded() async throws {
        let directory = settings.data.directory
        guard !disks.paths.isEmpty,
            try FileSystem.loadStatus(directory + "/" + PeerIdentity.fileName) == nil
        else { return }
        // A wrong path must not leave a new directory behind.
        let anyone = PeerIdentity().peer
        _ = try RebuildDisks.check(
            disks.paths,
            for: DiskOwner(dataDirectory: directory, peer: anyone, cluster: "\(anyone)", paths: []))
        try await InitCommand.parse(["--data", directory]).run()
    }

    /// - Throws: Where a cluster has left something: by a state of its own, this peer would remove its shards.
    static func checkIsAlone(_ directory: String) throws {
        for name in ["cluster.secret", "etcd"]
        where try FileSystem.loadStatus("\(directory)/\(name)") != nil {
            throw ClusterFileError.malformed(
                path: "\(directory)/\(ClusterFile.name)",
                finding: "the file is missing, but \(name) exists")
        }
    }
}

import ArgumentParser
import Foundation
import Multiformats
import PeerRuntime
import PosixIO

struct DisksCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "disks",
        abstract: "Prepare this server's disks.",
        discussion: """
            List, drain and remove disks with `ingest-cli disks`.

            Example:
              ingestd disks add --data /var/lib/ingestd /mnt/d3
            """,
        subcommands: [Add.self])

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Add disks to this server, also while its daemon runs.",
            discussion: """
                Writes disk.id in each directory and lists it in storage.disks. A directory may be \
                empty, a disk of another server of this cluster, or the data directory of a stopped \
                member, whose daemon then no longer starts. Existing shards stay in place.

                A disk at the path of a failed one replaces it: the daemon rebuilds the failed \
                disk's files, and then removes it.

                Each directory must exist. If any is refused, nothing changes.

                Example:
                  ingestd disks add --data /var/lib/ingestd /mnt/d3 /mnt/d4
                """)

        @OptionGroup var settings: SettingOptions

        @Argument(
            help: ArgumentHelp(
                "A directory on the disk, such as its mount point.", valueName: "path"))
        var paths: [String]

        func run() async throws {
            let directory = settings.data.directory
            let peer = try PeerIdentity.load(from: directory).peer
            // Concurrent commands would overwrite each other's list.
            let identity = try FileDescriptor(directory + "/" + PeerIdentity.fileName, for: .read)
            defer { withExtendedLifetime(identity) {} }
            guard flock(identity.number, LOCK_EX) == 0 else {
                throw IOError("lock", identity.path, .system(errno))
            }
            let values = try await settings.values()
            let configuration = try settings.configuration(values)
            try DiskOwner(configuration, peer: peer).add(paths, in: values)
            await printRedundancy(of: peer)
            print("a running daemon attaches disks within seconds; check with: ingest-cli disks ls")
        }

        /// The disks have been added, so a failure here is only a warning.
        private func printRedundancy(of peer: PeerID) async {
            do {
                let configuration = try settings.configuration(try await settings.values())
                let owner = DiskOwner(configuration, peer: peer)
                if let report = try owner.redundancyReport(under: configuration) { print(report) }
            } catch {
                print("warning: cannot determine the automatic redundancy: \(error)")
            }
        }
    }
}

extension DiskOwner {
    /// Labels the disks and lists them in the configuration.
    func add(_ given: [String], in values: SettingValues) throws {
        let additions = try DiskAddition.plan(given, for: self)
        let edit = try listing(additions.map(\.path), in: values)
        for addition in additions { try addition.apply(as: FileOwner(of: dataDirectory)) }
        try edit?.save()
        for warning in sharedFileSystems(among: additions.map(\.path)) { print(warning) }
    }

    /// The change that adds paths to `storage.disks`; `nil` if it has them all.
    func listing(_ added: [String], in values: SettingValues) throws -> ConfigurationEdit? {
        let new = added.filter { !paths.contains($0) }
        guard let first = new.first else { return nil }
        guard let file = values.file(deciding: .disks) else {
            throw DiskError.notInEnvironment(first)
        }
        let text = (paths + new).joined(separator: ", ")
        _ = try DiskList.parse(text, dataDirectory: dataDirectory)
        return try ConfigurationEdit([Setting.disks.name: text], in: file)
    }
}

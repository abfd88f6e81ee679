import ArgumentParser
import ErasureCoding
import Foundation
import IngestAPI
import PeerRuntime
import Pinset
import PosixIO
import Recovery

struct CheckConfigCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check-config",
        abstract: "Validate the configuration and print the effective settings.",
        discussion: """
            Reads the same flags, environment, configuration file, certificates and token file as \
            the daemon, without starting it. It fails if a disk is missing, read-only or another \
            peer's.

            Example:
              ingestd check-config --data ./data
            """)

    @OptionGroup var settings: SettingOptions

    func run() async throws {
        // Read once: the file may be a pipe.
        let values = try await settings.values()
        let configuration = try settings.configuration(values)
        let memory = configuration.memory
        for setting in Setting.all {
            var text = values.text(setting)
            if setting.name == Setting.memory.name, text.isEmpty {
                text = "\(memory.byteCount >> 20)MiB"
            }
            let mayHaveSecret = [Setting.etcd.name, Setting.pinSources.name].contains(setting.name)
            let shown = mayHaveSecret ? EtcdAccess.redacted(text) : text
            print("\(setting.name): \(shown)")
        }
        print("# erasure codes use \(FieldArithmetic.preferred)")
        printErrors(try warnings(about: configuration).map { "warning: \($0)" })
        try checkDisks(configuration)
    }

    /// Those that a start would log.
    private func warnings(about configuration: DaemonConfiguration) throws -> [String] {
        var warnings = configuration.warnings + configuration.certificateWarnings(at: .now)
        warnings += configuration.upgrade?.warnings ?? []
        warnings += (configuration.tokens?.file.currentWarnings ?? []).map {
            "\(Setting.tokenFile.name): \($0)"
        }
        if configuration.maxVersion < ClusterVersion.newest,
            let active = try StateFiles(in: configuration.dataDirectory).loadClusterVersion(),
            active > configuration.maxVersion
        {
            warnings.append(
                "cluster.max-version has no effect: version \(active) is already active")
        }
        return warnings
    }

    private func checkDisks(_ configuration: DaemonConfiguration) throws {
        let (directory, paths) = (configuration.dataDirectory, configuration.disks.paths)
        // Without an identity, `ingestd --init` has yet to prepare the disks.
        guard !paths.isEmpty || !configuration.storesShards,
            try FileSystem.loadStatus(directory + "/" + PeerIdentity.fileName) != nil
        else { return }
        let owner = DiskOwner(configuration, peer: try PeerIdentity.load(from: directory).peer)
        var errors: [String] = []
        for path in paths {
            do { try owner.checkDisk(at: path) } catch { errors.append("Error: \(error)") }
        }
        let count = paths.count + (configuration.storesShards ? 1 : 0)
        let needed =
            configuration.erasure.map { $0.dataCount + $0.parityCount } ?? configuration.copyCount
        if configuration.cluster == nil, let needed, count < needed {
            errors.append(
                "Error: the default redundancy needs \(needed) disks, but this daemon has \(count); "
                    + "add disks, or change cluster.erasure or cluster.copies")
        }
        printErrors(owner.sharedFileSystems(among: paths) + errors)
        if !errors.isEmpty { throw ExitCode.failure }
    }

    private func printErrors(_ lines: [String]) {
        FileHandle.standardError.write(Data(lines.map { $0 + "\n" }.joined().utf8))
    }
}

import ArgumentParser
import Foundation

/// The settings on the command line, and where the others are.
struct SettingOptions: ParsableArguments {
    @OptionGroup var data: DataOption

    @Option(
        name: .customLong("config"),
        help: "Configuration file. Default: ingestd.yaml in the data directory.")
    var file: String?

    @OptionGroup(title: SettingFlags.title) var flags: SettingFlags

    /// Reads flags before environment before file before defaults, and checks them.
    func load() async throws -> DaemonConfiguration {
        try configuration(await values())
    }

    func configuration(_ values: SettingValues) throws -> DaemonConfiguration {
        try data.checkIsNoDisk()
        return try DaemonConfiguration(
            dataDirectory: data.directory, values,
            machineName: ProcessInfo.processInfo.hostName)
    }

    /// The same as text.
    func values(requiringFile: Bool = true) async throws -> SettingValues {
        try SettingValues.load(
            flags: flags.values, file: file ?? data.configurationFile,
            fileIsRequired: requiringFile && file != nil,
            environment: ProcessInfo.processInfo.environment)
    }
}

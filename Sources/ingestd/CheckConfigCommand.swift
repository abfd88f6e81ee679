import ArgumentParser

struct CheckConfigCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check-config",
        abstract: "Checks the settings a daemon would start with, and prints them.",
        discussion: """
            Takes the same flags, environment and file as the daemon, and reads the certificates and the token \
            that they name. Starts nothing.
            """)

    @OptionGroup var settings: SettingOptions

    func run() async throws {
        // Read once: the file may be a pipe.
        let values = try await settings.values()
        _ = try settings.configuration(values)
        for setting in Setting.all { print("\(setting.name): \(values.text(setting))") }
    }
}

import ArgumentParser

struct CheckConfigCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check-config",
        abstract: "Validate the configuration and print the effective settings.",
        discussion: """
            Reads the same flags, environment, configuration file, certificates and token file as \
            the daemon, without starting it.

            Example:
              ingestd check-config --data ./data
            """)

    @OptionGroup var settings: SettingOptions

    func run() async throws {
        // Read once: the file may be a pipe.
        let values = try await settings.values()
        let memory = try settings.configuration(values).memory
        for setting in Setting.all {
            var text = values.text(setting)
            if setting.name == Setting.memory.name, text.isEmpty {
                text = "\(memory.byteCount >> 20)MiB"
            }
            let mayHaveSecret = [Setting.etcd.name, Setting.pinSources.name].contains(setting.name)
            let shown = mayHaveSecret ? EtcdAccess.redacted(text) : text
            print("\(setting.name): \(shown)")
        }
    }
}

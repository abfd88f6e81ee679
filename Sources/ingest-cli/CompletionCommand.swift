import ArgumentParser

struct CompletionCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "completion", abstract: "Print a shell completion script.",
        discussion: """
            The Debian package installs these scripts.

            Examples:
              source <(ingest-cli completion bash)
            """)

    enum Shell: String, ExpressibleByArgument, CaseIterable {
        case bash, zsh, fish
    }

    @Argument(help: "The shell to generate the script for.")
    var shell: Shell

    func run() async throws {
        let script =
            switch shell {
            case .bash: IngestCommand.completionScript(for: .bash)
            case .zsh: IngestCommand.completionScript(for: .zsh)
            case .fish: IngestCommand.completionScript(for: .fish)
            }
        try Console.shared.print(Array("\(script)\n".utf8))
    }
}

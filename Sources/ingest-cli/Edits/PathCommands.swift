import ArgumentParser
import Glibc
import IngestClient

struct RemoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove files and directories from a dataset.",
        discussion: """
            All paths are removed in one new version, or none if one is missing. Earlier versions \
            keep them until they are pruned. To remove a whole dataset, use `dataset rm`.

            Examples:
              ingest-cli rm photos/2025/blurred.jpg photos/tmp
              ingest-cli rm --draft cleanup photos/2019
            """)

    @Argument(help: ArgumentHelp("Entries of one dataset.", valueName: "name/path"))
    var paths: [String]

    @Flag(
        name: .shortAndLong, help: "Accepted for compatibility. Directories are always recursive.")
    var recursive = false

    @OptionGroup var flags: PathEditFlags
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        try await flags.run(service) { (try await $0.remove(paths, $1), false) }
    }
}

struct MoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mv", abstract: "Move or rename an entry within a dataset.",
        discussion: """
            The entry keeps its name if the destination ends with a slash. A file replaces a file, \
            directories merge, and missing parents are created.

            Examples:
              ingest-cli mv photos/new photos/2026
              ingest-cli mv photos/cover.jpg photos/2025/
            """)

    @Argument(help: "The entry, as NAME/path.")
    var source: String

    @Argument(help: "Its new place, as NAME/path.")
    var destination: String

    @OptionGroup var flags: PathEditFlags
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        try await flags.run(service) { (try await $0.move(source, to: destination, $1), false) }
    }
}

struct CopyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cp", abstract: "Copy a stored file or directory into a dataset.",
        discussion: """
            The source can be in any dataset or version that you can read, and no content passes \
            through the client. The entry keeps its name if the destination ends with a slash. A \
            file replaces a file, directories merge, and missing parents and the dataset are created.

            Examples:
              ingest-cli cp photos@6/2025/cover.jpg photos/2025/
              ingest-cli cp photos/2025 album/2025
            """)

    @Argument(help: "Dataset name, NAME@VERSION or CID, with an optional path.")
    var source: String

    @Argument(help: "The place of the copy, as NAME/path.")
    var destination: String

    @Flag(
        name: .shortAndLong, help: "Accepted for compatibility. Directories are always recursive.")
    var recursive = false

    @Option(help: "Owner of the source's dataset, if several owners use its name.")
    var sourceOwner: String?

    @OptionGroup var flags: PathEditFlags
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        do {
            try await flags.run(service) {
                try await $0.copy(source, ownedBy: sourceOwner, to: destination, $1)
            }
        } catch let error as ClientError
            where error.errorCode == .pinNotFound && access(source, F_OK) == 0
        {
            throw CommandOutcome(
                .refused, "\(error); to upload the local \(source), use ingest-cli put")
        }
    }
}

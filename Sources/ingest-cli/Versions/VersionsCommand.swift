import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct VersionsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "versions", abstract: "List the versions of a dataset, newest first.",
        discussion: """
            SIZE is the file content of a version. UNIQUE is the size of the shards that no other \
            root uses, before replication or parity.

            Examples:
              ingest-cli versions photos
            """)

    @Argument(help: "Dataset name.")
    var name: String

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let versions = try await service.withClient {
            try await $0.versions(of: name, owner: rootOptions.owner)
        }
        if service.isJSON {
            for version in versions { try Console.shared.printLine(JSONBody.encode(version)) }
            return
        }
        var table = TextTable(["CID", "CREATED", "SIZE", "UNIQUE", "FILES", "REDUNDANCY", "HEALTH"])
        table.rightAligned = [2, 3, 4]
        for version in versions {
            table.add([
                version.root, "\(version.created)",
                ByteCountText.text(Int(clamping: version.logicalBytes)),
                ByteCountText.text(Int(clamping: version.uniqueBytes)),
                version.files?.description ?? "-", "\(version.redundancy)", version.health,
            ])
        }
        try table.print()
    }
}

extension ServiceClient {
    /// The pins of one name and one owner, newest first; never empty.
    func versions(of name: String, owner: String?) async throws -> [DatasetDocument] {
        // An empty filter would select every pin.
        guard !name.isEmpty else { throw CommandOutcome(.local, "the dataset name is empty") }
        let versions: [DatasetDocument]
        do {
            versions = try await datasets(named: name, owner: owner)
        } catch let error as ClientError where error.errorCode == .pathUnknown {
            throw CommandOutcome(.refused, "\(address) does not support versions; upgrade ingestd")
        }
        let owners = Set(versions.map { $0.owner ?? "none" }).sorted()
        guard !versions.isEmpty else {
            throw CommandOutcome(
                .refused, "no dataset is named '\(name)'; list the names with ingest-cli pin ls")
        }
        guard owners.count == 1 else {
            throw CommandOutcome(
                .refused,
                "'\(name)' has several owners (\(owners.joined(separator: ", "))); select one with --owner"
            )
        }
        return versions
    }
}

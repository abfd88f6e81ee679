import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct VersionsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "versions", abstract: "List the versions of a dataset, newest first.",
        discussion: """
            SIZE is the file content of a version. UNIQUE is the size of the shards that no other \
            root uses, before replication or parity. NAME@VERSION and NAME@TAG select a version in \
            other commands.

            Examples:
              ingest-cli versions photos
            """)

    @Argument(help: "Dataset name.")
    var name: String

    @Flag(help: "List the removed versions that can still be restored, and who removed them.")
    var removed = false

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let dataset = try DatasetAddress(nonEmpty: name, owner: rootOptions.owner)
        try await service.withDatasetClient { client in
            // Only a hint: the listing reports what is wrong with the name or the service.
            let entry = try? await client.catalogEntry(dataset)
            DraftNotice.show(entry?.drafts, of: entry?.name)
            let versions = try await list(dataset, client)
            guard service.isJSON else {
                return try Self.table(versions, showsRemovals: removed).print()
            }
            for version in versions { try Console.shared.printLine(JSONBody.encode(version)) }
        }
    }

    private func list(_ dataset: DatasetAddress, _ client: ServiceClient) async throws
        -> [ListedVersion]
    {
        do {
            let versions = try await client.catalogVersions(of: dataset, removed: removed)
            guard removed || !versions.isEmpty else {
                throw CommandOutcome(
                    .refused,
                    "'\(name)' has no version; --removed lists those that can still be restored")
            }
            return versions.map { ListedVersion(pin: $0.pin, numbered: $0) }
        } catch let error as ClientError where error.lacksDatasets && !removed {
            return try await client.unnumberedVersions(of: dataset).map { ListedVersion(pin: $0) }
        }
    }

    /// Scripts count columns, so new ones go to the end.
    static func table(_ versions: [ListedVersion], showsRemovals: Bool = false) -> TextTable {
        let showsLocks = versions.contains { $0.numbered?.lockedUntil != nil }
        var table = TextTable(
            [
                "CID", "CREATED", "SIZE", "UNIQUE", "FILES", "REDUNDANCY", "HEALTH", "VERSION",
                "TAGS",
                "MESSAGE",
            ] + (showsRemovals ? ["REMOVED", "BY"] : []) + (showsLocks ? ["LOCKED UNTIL"] : []))
        table.rightAligned = [2, 3, 4, 7]
        // Before cluster version 3, a version has only its CID.
        let identity = versions.allSatisfy { $0.numbered != nil } ? "VERSION" : "CID"
        let details =
            showsRemovals
            ? ["REMOVED", "BY", "SIZE"] : ["CREATED", "SIZE", "HEALTH", "LOCKED UNTIL", "TAGS"]
        table.terminalLayout = TerminalLayout(
            columns: [identity] + details + ["MESSAGE"],
            extras: ["FILES", "REDUNDANCY", "UNIQUE"] + (identity == "CID" ? [] : ["CID"]),
            elastic: ["BY", "TAGS", "MESSAGE"])
        for version in versions {
            let (pin, tags) = (version.pin, version.numbered?.tags ?? [])
            let lock: [String] =
                showsLocks ? [version.numbered?.lockedUntil?.description ?? "-"] : []
            let removal = [
                version.numbered?.removedAt?.description, version.numbered?.removedBy?.description,
            ]
            table.add(
                [
                    pin.root, "\(pin.created)", pin.sizeText,
                    ByteCountText.text(Int(clamping: pin.uniqueBytes)),
                    pin.files?.description ?? "-",
                    "\(pin.redundancy)", pin.health, version.numbered?.version.description ?? "-",
                    tags.isEmpty ? "-" : tags.joined(separator: ","),
                    version.numbered?.message ?? "",
                ] + (showsRemovals ? removal.map { $0 ?? "-" } : []) + lock)
        }
        return table
    }
}

/// A line of `versions`. In JSON, the fields of the version stand beside those of its root.
struct ListedVersion: Encodable {
    var pin: DatasetDocument
    /// `nil` before cluster version 3.
    var numbered: CatalogVersion?

    private enum CodingKeys: String, CodingKey {
        case version, tags, message, author
        case removedUntil = "removed_until"
        case lockedUntil = "locked_until"
        case removedAt = "removed_at"
        case removedBy = "removed_by"
    }

    func encode(to encoder: any Encoder) throws {
        try pin.encode(to: encoder)
        guard let numbered else { return }
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(numbered.version, forKey: .version)
        try container.encode(numbered.tags, forKey: .tags)
        try container.encode(numbered.message, forKey: .message)
        try container.encodeIfPresent(numbered.author, forKey: .author)
        try container.encodeIfPresent(numbered.lockedUntil, forKey: .lockedUntil)
        try container.encodeIfPresent(numbered.removedUntil, forKey: .removedUntil)
        try container.encodeIfPresent(numbered.removedAt, forKey: .removedAt)
        try container.encodeIfPresent(numbered.removedBy, forKey: .removedBy)
    }
}

extension DatasetAddress {
    init(nonEmpty name: String, owner: String?) throws {
        // An empty filter would select every pin.
        guard !name.isEmpty else { throw CommandOutcome(.local, "the dataset name is empty") }
        self.init(name, owner: owner)
    }
}

extension ServiceClient {
    /// The versions before cluster version 3: the pins of one name and one owner, newest first.
    func unnumberedVersions(of dataset: DatasetAddress) async throws -> [DatasetDocument] {
        let name = dataset.name
        let versions: [DatasetDocument]
        do {
            versions = try await datasets(named: name, owner: dataset.owner)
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

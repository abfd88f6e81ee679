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
            other commands. With a path, only the versions that changed it are listed.

            --since and --follow print one line for each version, oldest first: its number, CID, \
            time, author and message. A consumer that passes its last number to --since misses none.

            Examples:
              ingest-cli versions photos
              ingest-cli versions photos/2025/cover.jpg
              ingest-cli versions photos --follow --since 41
            """)

    @Argument(help: ArgumentHelp("Dataset name, with an optional path.", valueName: "name[/path]"))
    var name: String

    @Flag(help: "List the removed versions that can still be restored, and who removed them.")
    var removed = false

    @Option(help: ArgumentHelp("List the versions after this one.", valueName: "number"))
    var since: Int?

    @Flag(help: "Keep printing new versions until interrupted, also across outages.")
    var follow = false

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        if removed, follow || since != nil {
            throw ValidationError("--removed cannot be combined with --follow or --since")
        }
    }

    func run() async throws {
        var dataset = try DatasetAddress(nonEmpty: name, owner: rootOptions.owner)
        try await service.withClient { client in
            if follow || since != nil { return try await listNewVersions(of: dataset, client) }
            // Only a hint: the listing reports what is wrong with the name or the service.
            let entry = try? await client.catalogEntry(dataset)
            DraftNotice.show(entry?.drafts, of: entry?.name)
            var path: String?
            if entry == nil, name.contains("/") {
                let target = try await client.editTarget(name, owner: dataset.owner, draft: nil)
                if target.exists { (dataset.name, path) = (target.dataset, target.path) }
            }
            let versions = try await client.catalogVersions(
                of: dataset, removed: removed, changing: path)
            if let path, versions.isEmpty {
                throw CommandOutcome(.refused, "no version of '\(dataset.name)' has '\(path)'")
            }
            guard removed || !versions.isEmpty else {
                throw CommandOutcome(
                    .refused,
                    "'\(name)' has no version; --removed lists those that can still be restored")
            }
            guard service.isJSON else {
                return try Self.table(versions, showsRemovals: removed).print()
            }
            for version in versions {
                try Console.shared.printLine(JSONBody.encode(ListedVersion(listed: version)))
            }
        }
    }

    /// Scripts count columns, so new ones go to the end.
    static func table(_ versions: [CatalogVersion], showsRemovals: Bool = false) -> TextTable {
        let showsLocks = versions.contains { $0.lockedUntil != nil }
        let showsAuthors = versions.contains { $0.author != nil }
        var table = TextTable(
            [
                "CID", "CREATED", "SIZE", "UNIQUE", "FILES", "REDUNDANCY", "HEALTH", "VERSION",
                "TAGS",
                "MESSAGE",
            ] + (showsRemovals ? ["REMOVED", "BY"] : []) + (showsLocks ? ["LOCKED UNTIL"] : [])
                + (showsAuthors ? ["AUTHOR"] : []))
        table.rightAligned = [2, 3, 4, 7]
        let details =
            showsRemovals
            ? ["REMOVED", "BY", "SIZE"]
            : ["CREATED", "SIZE", "HEALTH", "AUTHOR", "LOCKED UNTIL", "TAGS"]
        table.terminalLayout = TerminalLayout(
            columns: ["VERSION"] + details + ["MESSAGE"],
            extras: ["FILES", "REDUNDANCY", "UNIQUE", "CID"],
            elastic: ["BY", "AUTHOR", "TAGS", "MESSAGE"])
        for version in versions {
            let (pin, tags) = (version.pin, version.tags)
            let lock: [String] =
                showsLocks ? [version.lockedUntil?.description ?? "-"] : []
            let removal = [
                version.removedAt?.description, version.removedBy?.description,
            ]
            let author: [String] = showsAuthors ? [version.authorText ?? "-"] : []
            table.add(
                [
                    pin.root, "\(pin.created)", pin.sizeText,
                    ByteCountText.text(Int(clamping: pin.uniqueBytes)),
                    pin.files?.description ?? "-",
                    "\(pin.redundancy)", pin.health, "\(version.version)",
                    tags.isEmpty ? "-" : tags.joined(separator: ","),
                    version.message,
                ] + (showsRemovals ? removal.map { $0 ?? "-" } : []) + lock + author)
        }
        return table
    }
}

/// A line of `versions`. In JSON, the fields of the version stand beside those of its root.
struct ListedVersion: Encodable {
    let listed: CatalogVersion

    private enum CodingKeys: String, CodingKey {
        case version, tags, message, author
        case authorName = "author_name"
        case authorLabel = "author_label"
        case removedUntil = "removed_until"
        case lockedUntil = "locked_until"
        case removedAt = "removed_at"
        case removedBy = "removed_by"
    }

    func encode(to encoder: any Encoder) throws {
        try listed.pin.encode(to: encoder)
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(listed.version, forKey: .version)
        try container.encode(listed.tags, forKey: .tags)
        try container.encode(listed.message, forKey: .message)
        try container.encodeIfPresent(listed.author, forKey: .author)
        try container.encodeIfPresent(listed.authorName, forKey: .authorName)
        try container.encodeIfPresent(listed.authorLabel, forKey: .authorLabel)
        try container.encodeIfPresent(listed.lockedUntil, forKey: .lockedUntil)
        try container.encodeIfPresent(listed.removedUntil, forKey: .removedUntil)
        try container.encodeIfPresent(listed.removedAt, forKey: .removedAt)
        try container.encodeIfPresent(listed.removedBy, forKey: .removedBy)
    }
}

extension CatalogVersion {
    /// Such as `ml/etl`, or else the ID of the token.
    var authorText: String? {
        let names = [authorName, authorLabel].compactMap(\.self)
        return names.isEmpty ? author : names.joined(separator: "/")
    }
}

extension DatasetAddress {
    init(nonEmpty name: String, owner: String?) throws {
        // An empty filter would select every pin.
        guard !name.isEmpty else { throw CommandOutcome(.local, "the dataset name is empty") }
        self.init(name, owner: owner)
    }
}

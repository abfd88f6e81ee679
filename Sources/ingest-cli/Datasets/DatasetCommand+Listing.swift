import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

extension DatasetCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List datasets by name.",
            discussion: """
                LATEST is the number of the newest version. UPDATED, SIZE, REDUNDANCY and HEALTH \
                describe that version. STORED, OLDER and REMOVED are the figures of `du`.

                Examples:
                  ingest-cli dataset ls
                  ingest-cli dataset ls --removed
                """)

        @Flag(help: "List the datasets that have restorable versions, or no version at all.")
        var removed = false

        @Option(help: "List only the datasets of this owner: a name, an ID, or 'none'.")
        var owner: String?

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let entries = try await client.catalog(
                    owner: owner, removed: removed, withUsage: true)
                if service.isJSON {
                    for entry in entries { try Console.shared.printLine(JSONBody.encode(entry)) }
                } else if !entries.isEmpty {
                    try Self.table(entries).print()
                }
            }
        }

        static func table(_ entries: [CatalogEntry]) -> TextTable {
            var table = TextTable([
                "NAME", "OWNER", "VERSIONS", "LATEST", "UPDATED", "SIZE", "REDUNDANCY", "HEALTH",
                "DRAFTS", "STORED", "OLDER", "REMOVED",
            ])
            table.rightAligned = [2, 3, 5, 8, 9, 10, 11]
            table.terminalLayout = TerminalLayout(
                columns: ["NAME", "OWNER", "LATEST", "SIZE", "STORED", "HEALTH", "DRAFTS"],
                extras: ["UPDATED", "VERSIONS", "REDUNDANCY", "OLDER", "REMOVED"],
                elastic: ["NAME", "OWNER"])
            for entry in entries {
                let pin = entry.latest?.pin
                let cells: [String?] = [
                    entry.name, entry.ownerName ?? entry.owner, "\(entry.versions)",
                    entry.latest?.version.description, pin?.created.description, pin?.sizeText,
                    pin?.redundancy.description, pin?.health,
                    entry.draftBytes.map { ByteCountText.text($0) },
                ]
                let stored = [entry.usage?.total, entry.usage?.older, entry.usage?.removed]
                table.add(
                    (cells + stored.map { $0.map { ByteCountText.text($0) } }).map { $0 ?? "-" })
            }
            return table
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show", abstract: "Show a dataset with its policy, or one version.",
            discussion: """
                Examples:
                  ingest-cli dataset show photos
                  ingest-cli dataset show photos@7
                """)

        @Argument(help: "NAME for a dataset, or NAME@VERSION.")
        var reference: String

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let target = try await DatasetTarget(reference, owner: rootOptions.owner, client)
                if let version = target.version {
                    try print(await client.catalogVersion(version, of: target.dataset))
                } else {
                    try Self.print(
                        await client.catalogEntry(target.dataset), asJSON: service.isJSON)
                }
            }
        }

        static func print(_ entry: CatalogEntry, asJSON: Bool) throws {
            if asJSON { return try Console.shared.printLine(JSONBody.encode(entry)) }
            let policy = entry.policy
            let removed = entry.removedVersions == 0 ? "" : ", \(entry.removedVersions) removed"
            let tags = entry.tags.sorted { $0.key < $1.key }.map { "\($0.key) (\($0.value))" }
            let shardSize = policy.shardSize.map {
                $0 == 0 ? "unlimited" : ByteCountText.text(Int(clamping: $0))
            }
            let retention = policy.retention?.text ?? ""
            var fields = FieldList(rows: [], metadata: policy.metadata)
            fields.rows += [
                ("name", entry.name), ("owner", entry.ownerName ?? entry.owner ?? ""),
                ("created", "\(entry.created)"), ("versions", "\(entry.versions)\(removed)"),
                ("latest", entry.latest.map { "\($0.version) \($0.pin.root)" } ?? ""),
                ("verified", entry.latest?.pin.verifiedAt?.description ?? ""),
                ("tags", tags.joined(separator: ", ")),
                ("drafts", entry.drafts?.joined(separator: ", ") ?? ""),
            ]
            fields.rows += [
                ("redundancy", policy.redundancyText),
                ("allocations", policy.allocations.joined(separator: " ")),
                ("shard size", shardSize ?? "default"),
                ("compression", policy.compress.map { $0 ? "on" : "off" } ?? ""),
                ("stored", entry.latest?.pin.compressionText ?? ""),
                ("retention", retention.isEmpty ? "all versions" : retention),
                ("keep for", policy.keepForSeconds.map(FlagValue.text(ofSeconds:)) ?? ""),
                ("lock for", policy.lockForSeconds.map(FlagValue.text(ofSeconds:)) ?? ""),
                (
                    "auto-commit",
                    policy.autoCommitSeconds.map { "after \(Int($0)) s without a write" } ?? ""
                ),
            ]
            try fields.print()
        }

        private func print(_ version: CatalogVersion) throws {
            if service.isJSON { return try Console.shared.printLine(JSONBody.encode(version)) }
            let pin = version.pin
            var fields = FieldList(rows: [], metadata: version.metadata)
            fields.rows += [
                ("version", version.reference), ("cid", pin.root),
                ("owner", pin.ownerName ?? pin.owner ?? ""), ("author", version.authorText ?? ""),
                ("created", "\(pin.created)"), ("expires", pin.expireAt?.description ?? ""),
                ("message", TerminalText.escaped(version.message)),
                ("tags", version.tags.joined(separator: ", ")),
                ("locked until", version.lockedUntil?.description ?? ""),
            ]
            fields.rows += [
                ("size", pin.sizeText), ("stored", pin.compressionText),
                ("files", pin.files?.description ?? ""),
                ("redundancy", "\(pin.redundancy)"), ("health", pin.health),
                ("verified", pin.verifiedAt?.description ?? ""),
                ("CID options", version.cidOptions ?? ""),
            ]
            try fields.print()
        }
    }
}

extension CatalogEntry.Policy {
    fileprivate var redundancyText: String {
        guard let redundancy else { return "default" }
        return isAutomatic == true ? redundancy.automaticPhrase : redundancy.description
    }
}

extension DatasetDocument {
    /// The size of the file content, for people.
    var sizeText: String { ByteCountText.text(Int(clamping: logicalBytes)) }

    /// Empty unless a shard is compressed.
    fileprivate var compressionText: String {
        uncompressedBytes.map {
            CompressedSizes(uncompressedBytes: $0, compressedBytes: storedBytes).text
        } ?? ""
    }
}

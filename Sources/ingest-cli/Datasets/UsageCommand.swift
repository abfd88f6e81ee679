import ArgumentParser
import FileImport
import IngestAPI
import IngestClient
import ShardPlanner

struct UsageCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "du", abstract: "Show what uses the space of an owner, dataset or directory.",
        discussion: """
            The figures of a dataset are those that count against a quota: after compression, and \
            without replicas or parity. OLDER is what only earlier versions need, or what awaits \
            compaction. REMOVED can still be restored, and has an allowance of its own. `prune \
            NAME --now` frees it.

            With a path or a version, each entry of that directory has the size of its files.

            Examples:
              ingest-cli du
              ingest-cli du photos
              ingest-cli du photos/
            """)

    @Argument(
        help: ArgumentHelp(
            "A dataset, or a directory in one. Default: all of your own, or for an admin all.",
            valueName: "name[/path]"))
    var content: RawArgument?

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    /// A quota does not count this much overhead, so a smaller difference means nothing.
    private static let negligibleByteCount = 64 << 10

    func run() async throws {
        try await service.withClient { client in
            guard let content else { return try await showOwners(client) }
            if let entry = try await dataset(named: content, client) { return try show([entry]) }
            try await showDirectory(content, client)
        }
    }

    // MARK: Datasets

    private func dataset(named name: RawArgument, _ client: ServiceClient) async throws
        -> CatalogEntry?
    {
        do {
            let address = DatasetAddress(name.description, owner: rootOptions.owner)
            return try await client.catalogEntry(address, withUsage: true)
        } catch ClientError.refused(let document) where [400, 404].contains(document.status) {
            // Its resolution as a path reports what is wrong with it.
            return nil
        }
    }

    private func showOwners(_ client: ServiceClient) async throws {
        let selected = rootOptions.owner
        let owners = try await client.usage().filter {
            selected == nil || selected == $0.owner || selected == $0.name
        }
        let live = try await client.catalog(owner: selected, withUsage: true)
        let removed = try await client.catalog(owner: selected, removed: true, withUsage: true)
        let listed = Set(live.map { [$0.name, $0.owner] })
        let entries = (live + removed.filter { !listed.contains([$0.name, $0.owner]) }).filter {
            entry in
            let isOwn = entry.owner == nil || owners.contains { $0.owner == entry.owner }
            return entry.usage?.total ?? 0 > 0 && (isOwn || selected != nil)
        }
        try show(
            entries.sorted { ($1.usage?.total ?? 0, $0.name) < ($0.usage?.total ?? 0, $1.name) })
        for owner in owners {
            try service.report(owner, as: Self.summary(owner, among: entries))
        }
    }

    private func show(_ entries: [CatalogEntry]) throws {
        struct Line: Encodable {
            let name: String
            let owner: String?
            let usage: CatalogEntry.Usage?
        }
        guard !service.isJSON else {
            for entry in entries {
                let line = Line(name: entry.name, owner: entry.owner, usage: entry.usage)
                try Console.shared.printLine(JSONBody.encode(line))
            }
            return
        }
        var table = TextTable(["NAME", "OWNER", "NEWEST", "OLDER", "DRAFTS", "REMOVED", "TOTAL"])
        table.rightAligned = [2, 3, 4, 5, 6]
        table.terminalLayout = TerminalLayout(
            columns: ["NAME", "NEWEST", "OLDER", "DRAFTS", "REMOVED", "TOTAL"], extras: ["OWNER"],
            elastic: ["NAME", "OWNER"])
        for entry in entries {
            let usage = entry.usage ?? CatalogEntry.Usage()
            let sizes = [usage.newest, usage.older, usage.drafts, usage.removed, usage.total]
            table.add(
                [entry.name, entry.ownerName ?? entry.owner ?? "-"]
                    + sizes.map { ByteCountText.text($0) })
        }
        try table.print()
    }

    /// The totals of the quota, and why they differ from the sum of the datasets.
    private static func summary(_ owner: UsageDocument, among entries: [CatalogEntry]) -> String {
        let listed = entries.filter { $0.owner == owner.owner }.compactMap(\.usage)
        let rest = owner.usedBytes - listed.reduce(0) { $0 + $1.total - $1.removed }
        var text = "\(TerminalText.escaped(owner.name ?? owner.owner)) uses "
        text += ByteCountText.text(owner.usedBytes)
        if let quota = owner.quotaBytes { text += " of \(ByteCountText.text(quota))" }
        if rest > negligibleByteCount {
            text += ", with \(ByteCountText.text(rest)) in pins, uploads and other datasets"
        } else if -rest > negligibleByteCount {
            text += ", because its datasets share \(ByteCountText.text(-rest))"
        }
        guard owner.removedBytes > 0 else { return text }
        return text + "; \(ByteCountText.text(owner.removedBytes)) more is removed, but restorable"
    }

    // MARK: Directories

    private func showDirectory(_ content: RawArgument, _ client: ServiceClient) async throws {
        struct Line: Encodable {
            var path: String
            var bytes = 0
            var files = 0
        }
        let path = try await ContentPath(content, owner: rootOptions.owner, client)
        var (lines, total) = ([Line](), Line(path: "."))
        try await Download(path, client, ProgressMeter(), notify: Console.notify)
            .listTree(name: path.lastName) { entry in
                // A directory precedes its entries.
                if entry.path.count == 1 {
                    let end = entry.kind == .directory ? "/" : ""
                    lines.append(Line(path: "\(RawPath(names: entry.path))\(end)"))
                }
                guard entry.kind == .file else { return }
                lines[lines.count - 1].bytes += entry.byteCount
                lines[lines.count - 1].files += 1
                total.bytes += entry.byteCount
                total.files += 1
            }
        var table = TextTable(["SIZE", "FILES", "PATH"])
        table.rightAligned = [0, 1]
        for line in lines + [total] {
            if service.isJSON { try Console.shared.printLine(JSONBody.encode(line)) }
            table.add([ByteCountText.text(line.bytes), "\(line.files)", line.path])
        }
        if !service.isJSON { try table.print() }
    }
}

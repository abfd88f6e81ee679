import ArgumentParser
import FoundationEssentials
import IngestAPI
import IngestClient

struct AuditCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "audit", abstract: "Show who changed what, oldest first.",
        discussion: """
            The trail covers versions, tags, locks, policies, drafts, tokens, servers and disks. An \
            admin token sees all entries, and any other token those of its owner.

            Examples:
              ingest-cli audit --dataset photos --since 7d
              ingest-cli audit --since 1m --follow --enc json
            """)

    private static let pollInterval = Duration.seconds(1)

    @Option(
        help: ArgumentHelp(
            "Show only the datasets that have or had this name.", valueName: "name"))
    var dataset: String?

    @Option(help: "Show only what belongs to this owner: a name, an ID, or 'none'.")
    var owner: String?

    @Option(
        help: ArgumentHelp(
            "Start at a duration ago such as 24h, at a date in UTC, or at an RFC 3339 time.",
            valueName: "time"))
    var since: String?

    @Flag(help: "Keep printing new entries until interrupted.")
    var follow = false

    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let filter = try filter()
        try await service.withClient { client in
            var (last, table): (String?, AuditTable) = (nil, AuditTable())
            // A follower outlasts a restart of the daemon.
            var retries = Retries(
                patience: .seconds(follow ? 300 : 0), waitsForService: false, notify: Console.notify
            )
            while true {
                let page: AuditPageDocument
                do {
                    page = try await client.auditPage(filter, after: last)
                } catch let error as ClientError {
                    try await retries.wait(after: error)
                    continue
                }
                retries.noteProgress()
                if page.restricted == true {
                    Console.shared.warnOnce(
                        "entries that are not about this token's owner and datasets are hidden; "
                            + "an admin token sees all")
                }
                try show(page.entries, in: &table)
                last = page.entries.last?.id ?? last
                if page.next != nil { continue }
                guard follow else { return }
                try Console.shared.flush()
                try await Task.sleep(for: Self.pollInterval)
            }
        }
    }

    private func show(_ entries: [AuditEntryDocument], in table: inout AuditTable) throws {
        if service.isJSON {
            for entry in entries { try Console.shared.printLine(JSONBody.encode(entry)) }
        } else {
            for line in table.lines(for: entries) { try Console.shared.printLine(line) }
        }
    }

    /// A duration is resolved once, so that the start does not move between requests.
    private func filter() throws -> [QueryItem] {
        let start = try since.map { text in
            let now = WallTime(milliseconds: UInt64(Date().timeIntervalSince1970 * 1000))
            guard let time = try? AuditParameters.time(text, now: now) else {
                throw CommandOutcome(
                    .local,
                    "invalid --since '\(text)': use a duration such as 24h or 7d, a date such as "
                        + "2026-03-01, or an RFC 3339 time")
            }
            return time.description
        }
        return try [("dataset", dataset), ("owner", owner), ("since", start)].compactMap {
            name, value in
            // An empty filter would select everything.
            guard value != "" else { throw CommandOutcome(.local, "--\(name) is empty") }
            return value.map { QueryItem(name: name, value: $0) }
        }
    }
}

import ArgumentParser
import IngestAPI

/// The retention rules of `prune` and `dataset set`.
struct RetentionFlags: ParsableArguments {
    @Option(help: ArgumentHelp("Keep this many newest versions.", valueName: "count"))
    var keepLast: Int?

    @Option(
        help: ArgumentHelp(
            "Keep all versions of this time before the newest one, e.g. 90min, 12h, 30d, 6mo or 1y.",
            valueName: "duration"))
    var keepWithin: String?

    @Option(
        help: ArgumentHelp(
            "Keep the newest version of this many hours that have one.", valueName: "count"))
    var keepHourly: Int?

    @Option(
        help: ArgumentHelp(
            "Keep the newest version of this many days (UTC) that have one.", valueName: "count"))
    var keepDaily: Int?

    @Option(
        help: ArgumentHelp(
            "Keep the newest version of this many weeks that have one.", valueName: "count"))
    var keepWeekly: Int?

    @Option(
        help: ArgumentHelp(
            "Keep the newest version of this many months that have one.", valueName: "count"))
    var keepMonthly: Int?

    func validate() throws {
        if let rule = queryItems.first(where: { $0.value?.hasPrefix("-") == true }) {
            throw ValidationError("--\(rule.name) cannot be negative; 0 turns the rule off")
        }
    }

    /// The rules that were specified. A parameter has the name of its flag.
    var queryItems: [QueryItem] {
        [
            ("keep-last", keepLast?.description), ("keep-within", keepWithin),
            ("keep-hourly", keepHourly?.description), ("keep-daily", keepDaily?.description),
            ("keep-weekly", keepWeekly?.description), ("keep-monthly", keepMonthly?.description),
        ].compactMap { name, value in value.map { QueryItem(name: name, value: $0) } }
    }
}

extension RetentionDocument {
    /// Such as `last 3, daily 7`; empty without a rule.
    var text: String {
        let counts = [
            ("last", keepLast), ("hourly", keepHourly ?? 0), ("daily", keepDaily),
            ("weekly", keepWeekly), ("monthly", keepMonthly),
        ]
        let within = keepWithinSeconds.map { ["within \(FlagValue.text(ofSeconds: $0))"] } ?? []
        return (counts.filter { $0.1 > 0 }.map { "\($0.0) \($0.1)" } + within)
            .joined(separator: ", ")
    }
}

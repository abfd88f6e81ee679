import ArgumentParser
import IngestAPI

/// The retention rules of `prune` and `dataset set`.
struct RetentionFlags: ParsableArguments {
    @Option(help: ArgumentHelp("Keep this many newest versions.", valueName: "count"))
    var keepLast: Int?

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
        if let rule = rules.first(where: { $0.count < 0 }) {
            throw ValidationError("--\(rule.name) cannot be negative; 0 turns the rule off")
        }
    }

    /// The rules that were specified, by the name of their flag and parameter.
    var rules: [(name: String, count: Int)] {
        [
            ("keep-last", keepLast), ("keep-daily", keepDaily), ("keep-weekly", keepWeekly),
            ("keep-monthly", keepMonthly),
        ].compactMap { name, count in count.map { (name, $0) } }
    }

    var queryItems: [QueryItem] { rules.map { QueryItem(name: $0.name, value: "\($0.count)") } }
}

extension RetentionDocument {
    /// Such as `last 3, daily 7`; empty without a rule.
    var text: String {
        [
            ("last", keepLast), ("daily", keepDaily), ("weekly", keepWeekly),
            ("monthly", keepMonthly),
        ]
        .filter { $0.1 > 0 }.map { "\($0.0) \($0.1)" }.joined(separator: ", ")
    }
}

import IngestAPI
import Pinset

/// Groups symptoms under their causes.
extension HealthModel {
    /// Further datasets, and further messages of one kind, are only counted.
    private static let listLimit = 3

    /// - Parameter issues: In the order of the report.
    func summary(of issues: [HealthIssue]) -> HealthSummary {
        let present = Set(issues.map(\.code))
        let possibleCauses = Set(issues.filter(\.explainsOthers).map(\.code))
        func origin(of code: HealthIssue.Code) -> HealthIssue.Code {
            guard !issues.contains(where: { $0.code == code && $0.isIndependent }),
                let cause = code.causes.first(where: possibleCauses.contains)
            else { return code }
            return origin(of: cause)
        }
        let origins = Dictionary(uniqueKeysWithValues: present.map { ($0, origin(of: $0)) })
        // The first position has the worst severity of a group.
        let groups = Dictionary(grouping: issues.indices) {
            origins[issues[$0].code] ?? issues[$0].code
        }
        .sorted { $0.value[0] < $1.value[0] }
        return HealthSummary(
            causes: groups.map { cause($0.key, at: $0.value, among: issues) }, data: dataFinding,
            uploads: uploadFinding)
    }

    private func cause(_ code: HealthIssue.Code, at positions: [Int], among issues: [HealthIssue])
        -> HealthSummary.Cause
    {
        let group = positions.map { issues[$0] }
        let own = group.filter { $0.code == code }
        // Without quorum, no other remedy works.
        let first = group.first { $0.code == .noQuorum } ?? own[0]
        var cause = HealthSummary.Cause(
            code: code.rawValue, severity: group[0].code.severity.rawValue, message: brief(own),
            advice: withoutIDs(first.remedy), command: first.command)
        var seen: Set = [code]
        cause.effects = group.map(\.code).filter { seen.insert($0).inserted }.map { effect in
            brief(group.filter { $0.code == effect })
        }
        cause.issues = positions
        return cause
    }

    private func brief(_ issues: [HealthIssue]) -> String {
        let shown = issues.prefix(Self.listLimit).map {
            withoutIDs($0.message) + Self.subjects(of: $0)
        }
        let rest =
            issues.count > Self.listLimit ? ["and \(issues.count - Self.listLimit) more"] : []
        return (shown + rest).joined(separator: "; ")
    }

    /// A name that several peers or disks have keeps the end of its ID.
    private func withoutIDs(_ text: String) -> String {
        guard text.contains("…") else { return text }
        let byName = Dictionary(grouping: observed.members + observed.attachedDisks, by: \.name)
        return byName.filter { $0.value.count == 1 && !$0.key.isEmpty }.reduce(text) {
            $0.replacing(label($1.value[0].peer), with: $1.key)
        }
    }

    /// The datasets of the affected versions and drafts, such as ` in logs, photos and 2 pins`.
    private static func subjects(of issue: HealthIssue) -> String {
        // The label of a draft is `DRAFT of DATASET`, and the name of a draft has no spaces.
        let drafted = issue.drafts.compactMap { $0.split(separator: " ", maxSplits: 2).last }.map(
            String.init)
        let text = list(
            datasets: Set(issue.roots.map(\.name) + drafted).subtracting([""]),
            unnamedCount: issue.roots.count(where: \.name.isEmpty))
        return text.isEmpty ? "" : " in " + text
    }

    /// Such as `logs, photos and 2 unnamed pins`.
    static func list(datasets names: Set<String>, unnamedCount: Int) -> String {
        var parts = Array(names.sorted().prefix(listLimit))
        if names.count > listLimit {
            parts.append((names.count - listLimit).counting("more dataset"))
        }
        if unnamedCount > 0 { parts.append(unnamedCount.counting("unnamed pin")) }
        guard let last = parts.popLast() else { return "" }
        return (parts.isEmpty ? "" : parts.joined(separator: ", ") + " and ") + last
    }

    private var dataFinding: HealthSummary.Finding {
        let shards = observed.roots.shards
        guard shards.unreadable == 0 else {
            return .init(
                "\(shards.unreadable) of \(shards.total.counting("shard")) cannot be read",
                isCritical: true)
        }
        guard let tolerated = observed.roots.toleratedFailures else {
            return .init("none is stored")
        }
        let diskCount = tolerated.disks ?? tolerated.hosts
        guard diskCount > 0 else {
            return .init(
                "all readable, but some of it survives no further failure", isCritical: true)
        }
        return .init("all readable, and survives \(ToleratedFailures(tolerated).phrase)")
    }

    private var uploadFinding: HealthSummary.Finding {
        if !observed.hasQuorum || observed.etcdStorage.isFull || observed.isReadOnly {
            return .init("rejected", isCritical: true)
        }
        guard let failure = observed.placementFailure else {
            guard observed.disk.lacksSpool else { return .init("accepted") }
            return .init("rejected by this server", isCritical: true)
        }
        return .init(
            failure.sparesSmallUploads ? "large ones are rejected" : "rejected", isCritical: true)
    }
}

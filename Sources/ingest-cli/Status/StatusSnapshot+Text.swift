import IngestAPI
import ShardPlanner

/// The text of `status`: the answer first, and each fact once.
extension StatusSnapshot {
    /// `nil` for the status of a pin.
    var clusterLines: [String]? {
        guard let report, let summary = report.summary else { return nil }
        // Such a problem states the refusal itself, with its reason.
        let repeatsRefusal =
            summary.uploads.isCritical
            && summary.causes.first?.message.contains("with default options are rejected") == true
        let verdict = Self.verdict(of: report, summary, isRestricted: isRestricted)
        let answer: [String] = repeatsRefusal ? Self.wrapped([verdict]) : answerLines
        let sections = [
            answer, HealthText(causesOf: Self.withoutSelfReference(summary)).lines,
            isRestricted ? [] : ServerTable(peers).lines,
            Self.usageTable(usage)?.laidOutLines ?? [],
            isRestricted ? [] : Self.wrapped(Self.activity(in: report)),
        ]
        return Array(sections.filter { !$0.isEmpty }.joined(separator: [""]))
    }

    /// The condition of the data, and what fits.
    private var answerLines: [String] {
        guard let report, let summary = report.summary else { return [] }
        let space = summary.uploads.isCritical ? [Self.refusal(summary)] : Self.space(in: report)
        return Self.wrapped([Self.verdict(of: report, summary, isRestricted: isRestricted)] + space)
    }

    /// `nil` for the pin of a shard or a cluster DAG.
    func datasetLines(reference: String) -> [String]? {
        guard let dataset, let shards, let health = pin?.health else { return nil }
        let counts: [ShardState: Int] = [
            .unavailable: shards.unavailable, .underReplicated: shards.underReplicated,
            .misplaced: shards.misplaced ?? 0, .overReplicated: shards.overReplicated,
        ]
        let size = TransferSummary.size(
            fileCount: dataset.files.map { Int(clamping: $0) },
            byteCount: Int(clamping: dataset.logicalBytes))
        var texts = [
            "\(reference) is \(health): \(size)", "root \(dataset.root)",
            TransferSummary.protection(of: dataset),
        ]
        texts += policyLines
        if counts.values.contains(where: { $0 > 0 }) {
            texts.append(
                ShardState.sentence(for: counts, of: shards.total)
                    + " `ingest-cli shards \(reference)` shows which.")
        }
        return Self.wrapped(texts)
    }

    /// `Healthy. All data is readable, and survives 1 server or 4 disks.`
    private static func verdict(
        of report: HealthReport, _ summary: HealthSummary, isRestricted: Bool
    ) -> String {
        let data =
            if report.shards.unavailable > 0 {
                sentence(summary.data.message)
            } else if let tolerated = report.toleratedFailures {
                "All \(isRestricted ? "your " : "")data is readable, "
                    + (summary.data.isCritical
                        ? "but some survives no failure." : "and survives \(tolerated.phrase).")
            } else {
                isRestricted ? "Your datasets have no data yet." : "No data is stored."
            }
        return sentence(report.health) + " " + data
    }

    /// Drops the last clause of an advice that leads up to this very command.
    private static func withoutSelfReference(_ summary: HealthSummary) -> HealthSummary {
        var summary = summary
        for (index, cause) in summary.causes.enumerated() where cause.command == "ingest-cli status"
        {
            guard let end = cause.advice.lastIndex(of: ";") else { continue }
            summary.causes[index].advice = String(cause.advice[..<end])
            summary.causes[index].command = nil
        }
        return summary
    }

    private static func refusal(_ summary: HealthSummary) -> String {
        let message = summary.uploads.message
        return message == "rejected"
            ? "Uploads are rejected."
            : sentence(message.replacing("large ones", with: "large uploads"))
    }

    /// Repeats the protection only if new data gets another one.
    private static func space(in report: HealthReport) -> [String] {
        guard let capacity = report.capacity else { return [] }
        let repeated = report.toleratedFailures.map { " and survive \($0.phrase)." }
        var texts = capacity.briefSentences
        if let repeated { texts[0].replace(repeated, with: ".") }
        if let choice = report.automaticRedundancy {
            texts[0].replace(choice.phrase, with: choice.automaticPhrase, maxReplacements: 1)
        }
        return texts
    }

    private static func activity(in report: HealthReport) -> [String] {
        var texts = report.repair.map { [sentence($0.line)] } ?? []
        if report.rebalancing == true { texts.append("Rebalancing is enabled.") }
        return texts + ["Cluster version \(report.clusterVersion)."]
    }

    private static func sentence(_ text: String) -> String {
        text.prefix(1).uppercased() + text.dropFirst() + "."
    }

    private static func wrapped(_ texts: [String]) -> [String] {
        texts.flatMap { HealthText.wrapped($0, after: "") }
    }
}

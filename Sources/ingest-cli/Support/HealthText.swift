import IngestAPI

/// A health report for a terminal: the worst cause, the state of the data and of uploads, the next
/// step, and then the other causes.
struct HealthText {
    private static let width = 80

    private(set) var lines: [String] = []

    init(_ report: HealthReport) {
        guard let summary = report.summary else {
            for issue in report.issues {
                add(issue.message + "; " + issue.remedy, after: "\(issue.severity): ")
            }
            return
        }
        addCauses(of: summary, withFindings: true)
    }

    /// For a view that states the condition of the data and of uploads itself.
    init(causesOf summary: HealthSummary) { addCauses(of: summary, withFindings: false) }

    private mutating func addCauses(of summary: HealthSummary, withFindings: Bool) {
        for (number, cause) in summary.causes.enumerated() {
            if number > 0 { lines.append("") }
            add(cause.message, after: withFindings ? "\(cause.severity): " : "problem: ")
            for effect in cause.effects { add(effect, after: "  - ") }
            if number == 0, withFindings {
                add(summary.data.message, after: "data:    ")
                add(summary.uploads.message, after: "uploads: ")
            }
            add(cause.advice, after: "next:    ")
            if let command = cause.command { lines.append("           " + command) }
        }
    }

    /// Breaks a text between words, but not within a `command`, and indents the further lines.
    static func wrapped(_ text: String, after label: String) -> [String] {
        var words: [Substring] = []
        for word in text.split(separator: " ") {
            if let last = words.last, !last.count(where: { $0 == "`" }).isMultiple(of: 2) {
                words[words.count - 1] += " " + word
            } else {
                words.append(word)
            }
        }
        var lines = [label + (words.first ?? "")]
        for word in words.dropFirst() {
            if lines[lines.count - 1].count + 1 + word.count > width {
                lines.append(String(repeating: " ", count: label.count) + word)
            } else {
                lines[lines.count - 1] += " " + word
            }
        }
        return lines
    }

    private mutating func add(_ text: String, after label: String) {
        lines += Self.wrapped(text, after: label)
    }
}

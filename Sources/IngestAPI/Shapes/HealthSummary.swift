/// A health report in the order in which an operator needs it. The texts have no IDs and no CIDs.
package struct HealthSummary: Equatable, Sendable, Codable {
    /// An issue, or several of one kind, with the issues that follow from it.
    package struct Cause: Equatable, Sendable, Codable {
        package var code: String
        /// The worst among the cause and its effects.
        package var severity: String
        package var message: String
        package var effects: [String] = []
        /// Leads up to `command`, if there is one.
        package var advice: String
        /// The next step. It neither deletes data nor stops uploads.
        package var command: String?
        /// The positions of the cause and its effects in `HealthReport.issues`.
        package var issues: [Int] = []

        package init(
            code: String, severity: String, message: String, advice: String, command: String?
        ) {
            self.code = code
            self.severity = severity
            self.message = message
            self.advice = advice
            self.command = command
        }
    }

    package struct Finding: Equatable, Sendable, Codable {
        package var message: String
        /// The data is unreadable or survives no failure, or uploads are rejected.
        package var isCritical: Bool

        private enum CodingKeys: String, CodingKey {
            case message
            case isCritical = "critical"
        }

        package init(_ message: String, isCritical: Bool = false) {
            self.message = message
            self.isCritical = isCritical
        }
    }

    /// Worst first.
    package var causes: [Cause]
    /// Whether the data is readable, and what it still survives.
    package var data: Finding
    package var uploads: Finding

    package init(causes: [Cause], data: Finding, uploads: Finding) {
        self.causes = causes
        self.data = data
        self.uploads = uploads
    }
}

import IngestAPI

/// What `cluster.unique-names` cannot prevent. No data is at risk, so these are notes.
extension HealthModel {
    private static let listedNameCount = 20

    var nameNotes: [String] {
        guard let finding = Self.finding(forAmbiguous: observed.ambiguousNames ?? []) else {
            return []
        }
        return [
            "\(finding); `ingest-cli dataset ls` shows the owners. Rename all but one with "
                + "`ingest-cli dataset rename NAME NEW-NAME --owner OWNER`"
        ]
    }

    static func finding(forAmbiguous names: [String]) -> String? {
        guard !names.isEmpty else { return nil }
        let listed = names.prefix(listedNameCount).map { "'\($0)'" }.joined(separator: ", ")
        let omittedCount = names.count - listedNameCount
        return "several owners have a dataset named \(listed)"
            + (omittedCount > 0 ? " and \(omittedCount.counting("other name"))" : "")
    }
}

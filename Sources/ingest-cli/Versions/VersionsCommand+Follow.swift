import IngestAPI
import IngestClient

extension VersionsCommand {
    /// Shorter than the time for which proxies usually let a request be silent.
    private static let pollDuration = "25s"
    /// Between two requests for a dataset that its writer has yet to create.
    private static let absenceInterval = Duration.seconds(1)

    /// Prints the versions after `--since`, and with `--follow` each later one.
    func listNewVersions(of dataset: DatasetAddress, _ client: ServiceClient) async throws {
        var retries = Retries(
            patience: .seconds(follow ? Int64.max : 0), waitsForService: follow,
            notify: Console.notify)
        var last =
            if let since { since } else {
                try await retries.run { try await client.catalogEntry(dataset).lastVersion }
            }
        var hasReportedAbsence = false
        while true {
            let versions: [CatalogVersion]
            do {
                versions = try await client.catalogVersions(
                    of: dataset, after: last, waiting: follow ? Self.pollDuration : nil)
            } catch let error as ClientError
                where follow && last == 0 && error.errorCode == .pinNotFound
            {
                if !hasReportedAbsence { Console.notify("waiting for the dataset '\(name)'") }
                hasReportedAbsence = true
                try await Task.sleep(for: Self.absenceInterval)
                continue
            } catch let error as ClientError {
                try await retries.wait(after: error)
                continue
            }
            retries.noteProgress()
            for version in versions {
                Self.reportGap(between: last, and: version.version)
                try service.report(ListedVersion(listed: version), as: Self.line(version))
                last = version.version
            }
            try Console.shared.flush()
            if versions.isEmpty, !follow { return }
        }
    }

    private static func line(_ version: CatalogVersion) -> String {
        let words = [
            "\(version.version)", version.pin.root, "\(version.pin.created)",
            version.authorText ?? "-", version.message,
        ]
        return TerminalText.escaped(words.filter { !$0.isEmpty }.joined(separator: " "))
    }

    private static func reportGap(between last: Int, and next: Int) {
        guard next > last + 1 else { return }
        let numbers =
            next == last + 2 ? "version \(last + 1)" : "versions \(last + 1) to \(next - 1)"
        Console.shared.warn("skipping \(numbers), which the dataset no longer has")
    }
}

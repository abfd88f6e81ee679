import PosixIO

/// Walks inputs before an upload and reports every unreadable entry, not only the first.
package struct SourceScan {
    private let report: (String) -> Void
    private var failureCount = 0
    private var firstFailure: String?

    package init(report: @escaping (String) -> Void) {
        self.report = report
    }

    /// - Throws: When any entry of any input is unreadable.
    package static func check(_ inputs: [AddInput], report: @escaping (String) -> Void) throws {
        var scan = SourceScan(report: report)
        for input in inputs { try scan.walk(input) { _ in } }
        try scan.finish()
    }

    /// Calls `visit` for each readable entry.
    package mutating func walk(_ input: AddInput, visit: (WalkedEntry) throws -> Void) throws {
        for walk in input.walks() {
            while let entry = try nextReadableEntry(of: walk) { try visit(entry) }
        }
    }

    package func finish() throws {
        guard failureCount > 0 else { return }
        throw SourceError(
            "cannot read \(failureCount) \(failureCount == 1 ? "entry" : "entries"), so the upload "
                + "was not started; fix the errors above or exclude entries with --ignore",
            firstFailure: firstFailure)
    }

    private mutating func nextReadableEntry(of walk: TreeWalk) throws -> WalkedEntry? {
        while true {
            try Task.checkCancellation()
            do {
                return try walk.next()
            } catch let error where !(error is FileChanged) {
                failureCount += 1
                firstFailure = firstFailure ?? "\(error)"
                report("\(error)")
            }
        }
    }
}

import PosixIO

/// Walks inputs before an upload and reports every unreadable entry, not only the first.
struct SourceScan {
    private let report: (String) -> Void
    private var failureCount = 0

    init(report: @escaping (String) -> Void = { Console.shared.printError("ingest-cli: \($0)") }) {
        self.report = report
    }

    /// - Throws: When any entry of any input is unreadable.
    static func check(_ inputs: [AddInput]) throws {
        var scan = SourceScan()
        for input in inputs { try scan.walk(input) { _ in } }
        try scan.finish()
    }

    /// Calls `visit` for each readable entry.
    mutating func walk(_ input: AddInput, visit: (WalkedEntry) throws -> Void) throws {
        for walk in input.walks() {
            while let entry = try nextReadableEntry(of: walk) { try visit(entry) }
        }
    }

    func finish() throws {
        guard failureCount > 0 else { return }
        throw CommandOutcome(
            .local,
            "cannot read \(failureCount) \(failureCount == 1 ? "entry" : "entries"), so the upload "
                + "was not started; fix the errors above or exclude entries with --ignore")
    }

    private mutating func nextReadableEntry(of walk: TreeWalk) throws -> WalkedEntry? {
        while true {
            try Task.checkCancellation()
            do {
                return try walk.next()
            } catch let error where CommandOutcome(error).code == .local {
                failureCount += 1
                report(CommandOutcome(error).message ?? "\(error)")
            }
        }
    }
}

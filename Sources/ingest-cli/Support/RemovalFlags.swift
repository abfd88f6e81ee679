import ArgumentParser
import IngestAPI

/// The undo window of a removal.
struct RemovalFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "How long to keep the shards, so that a restore is possible, e.g. 12h or 7d. Default: "
                + "24h."))
    var keepFor: String?

    @Flag(help: "Delete the shards immediately. This also ends earlier undo windows.")
    var now = false

    func validate() throws {
        guard let keepFor else { return }
        if now { throw ValidationError("--now and --keep-for cannot be combined") }
        guard let window = RetentionPeriod.parse(keepFor), window > .zero else {
            throw ValidationError(
                "invalid --keep-for '\(keepFor)'; expected \(RetentionPeriod.syntax)")
        }
    }

    /// `nil` deletes immediately.
    var undoWindow: String? { undoWindow(default: nil) }

    /// - Parameter own: That of a dataset.
    func undoWindow(default own: String?) -> String? { now ? nil : keepFor ?? own ?? "24h" }
}

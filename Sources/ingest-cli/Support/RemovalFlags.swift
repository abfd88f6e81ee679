import ArgumentParser

/// The undo window of a removal.
struct RemovalFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "How long to keep the shards, so that a restore is possible, e.g. 30m or 7d. Default: "
                + "24h."))
    var keepFor: String?

    @Flag(help: "Delete the shards immediately. This also ends earlier undo windows.")
    var now = false

    /// `nil` deletes immediately.
    var undoWindow: String? { undoWindow(default: nil) }

    /// - Parameter own: That of a dataset.
    func undoWindow(default own: String?) -> String? { now ? nil : keepFor ?? own ?? "24h" }
}

import ArgumentParser

/// The undo window of a removal.
struct RemovalFlags: ParsableArguments {
    @Option(help: "How long to keep the shards, so that a restore is possible, e.g. 30m or 7d.")
    var keepFor = "24h"

    @Flag(help: "Delete the shards immediately. With rm, this also ends an earlier undo window.")
    var now = false

    /// `nil` deletes immediately.
    var undoWindow: String? { now ? nil : keepFor }
}

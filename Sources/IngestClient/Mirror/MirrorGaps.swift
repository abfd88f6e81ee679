import IngestAPI

/// Why the two sides can differ after a mirror that has copied every pin.
package struct MirrorGaps: Sendable {
    /// The datasets whose uncommitted S3 objects were not copied.
    package internal(set) var uncommitted: [String] = []
    /// The datasets that have changed on both sides, so that a write at the destination is displaced.
    package internal(set) var diverged: [String] = []
}

extension DraftDocument {
    /// Whether it has S3 objects that will be in no version unless someone commits them.
    package var needsCommit: Bool { name == "s3" && isCommitScheduled != true }
}

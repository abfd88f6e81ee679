/// What the scrubs of one disk or data directory have achieved.
package struct ScrubProgress: Codable, Equatable, Sendable {
    /// The start of the last scrub that has ended, in Unix time. Every older file was read after it.
    package var verifiedSinceMilliseconds: UInt64?
    /// The scrubs have fallen far behind their period.
    package var isOverdue: Bool

    package init(verifiedSinceMilliseconds: UInt64?, isOverdue: Bool) {
        self.verifiedSinceMilliseconds = verifiedSinceMilliseconds
        self.isOverdue = isOverdue
    }

    private enum CodingKeys: String, CodingKey {
        case verifiedSinceMilliseconds = "verified_since"
        case isOverdue = "overdue"
    }
}

/// Supplies the progress that a peer reports in its probes.
package protocol ScrubProgressSource: Sendable {
    /// By the ID of the data directory and of each online disk.
    var progress: [String: ScrubProgress] { get }
}

/// The response of `POST /recovery/finish`.
package struct FinishedRecovery: Equatable, Sendable, Codable {
    package static let path = "/recovery/finish"

    /// The IDs of the peers on which a recovery was pending.
    package var finished: [String]
    /// The IDs of the peers that are down or unreachable. A recovery may still be pending there.
    package var unreachable: [String]
    /// The names of the disks that the recovery has not seen and that were not added since.
    /// Releases up to 0.5.0 omit it.
    package var unseen: [String]?

    package init(finished: [String], unreachable: [String], unseen: [String] = []) {
        self.unseen = unseen
        self.finished = finished
        self.unreachable = unreachable
    }
}

/// The query of `POST /recovery/finish`.
package struct RecoveryParameters: Equatable, Sendable {
    /// Finishes although the disks have data that the state lacks.
    package let isForced: Bool

    package init(isForced: Bool) { self.isForced = isForced }

    package init(parsing items: [QueryItem]) throws(ParameterError) {
        var reader = try ParameterReader(items)
        isForced = try reader.flag("force") ?? false
        try reader.finish(known: ["force"])
    }

    package var queryItems: [QueryItem] { [QueryItem(name: "force", value: "\(isForced)")] }
}

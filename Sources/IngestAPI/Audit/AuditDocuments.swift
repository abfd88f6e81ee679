/// The response of `GET /audit`.
package struct AuditPageDocument: Equatable, Sendable, Codable {
    package var entries: [AuditEntryDocument]
    /// The value of `after` for the next page; absent if no entry follows.
    package var next: String?
    /// Present if the token is not an admin's, so that it sees only the entries of its owner.
    package var restricted: Bool?

    package init(entries: [AuditEntryDocument], next: String?, isRestricted: Bool = false) {
        restricted = isRestricted ? true : nil
        self.entries = entries
        self.next = next
    }
}

/// One change in the audit trail. Names are those at the time of the change.
package struct AuditEntryDocument: Equatable, Sendable, Codable {
    package struct Version: Equatable, Sendable, Codable {
        /// Absent for a plain pin.
        package var version: Int?
        package var root: String

        package init(version: Int?, root: String) {
            self.version = version
            self.root = root
        }
    }

    package var id: String
    package var time: WallTime
    package var action: String
    package var actor: AuditActorDocument
    package var dataset: String?
    /// The owner of the dataset, pin or token that has changed.
    package var owner: String?
    package var ownerName: String?
    package var versions: [Version] = []
    package var details: [String: String] = [:]

    private enum CodingKeys: String, CodingKey {
        case id, time, action, actor, dataset, owner, versions, details
        case ownerName = "owner_name"
    }

    package init(id: String, time: WallTime, action: String, actor: AuditActorDocument) {
        self.id = id
        self.time = time
        self.action = action
        self.actor = actor
    }
}

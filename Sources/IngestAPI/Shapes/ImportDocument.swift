/// An import, as shown by `GET /imports/{id}`.
package struct ImportDocument: Equatable, Sendable, Codable {
    package enum State: String, CaseIterable, Sendable, Codable {
        case listing, fetching, committing, done, incomplete, failed, cancelled

        package var isFinal: Bool { ![.listing, .fetching, .committing].contains(self) }
    }

    package struct Omission: Equatable, Sendable, Codable {
        package let path: String
        package let reason: String

        package init(path: String, reason: String) {
            self.path = path
            self.reason = reason
        }
    }

    package var id: String
    /// Without credentials and query. For a list, the first URL.
    package var source: String
    package var dataset: String
    package var path = "."
    package var owner: String?
    package var state = State.listing
    package var created: WallTime
    package var updated: WallTime
    /// What must be fetched, which is known after the listing.
    package var objects = 0
    package var bytes = 0
    package var fetchedObjects = 0
    package var fetchedBytes = 0
    package var unchanged = 0
    package var removed = 0
    package var units = 0
    package var completedUnits = 0
    /// The IDs of the peers that are working on it.
    package var peers: [String] = []
    package var failed = 0
    /// The first 100.
    package var failures: [Omission] = []
    package var skipped = 0
    package var skips: [Omission] = []
    /// The number of objects that were stored with a warning, and the first 100; absent without any.
    package var warned: Int?
    package var warnings: [Omission]?
    /// The size of the draft that an ended import keeps for a rerun.
    package var keptBytes: Int?
    /// Why the import failed, or the failure that it is retrying.
    package var error: String?
    /// The raw value of an `ErrorCode`, once the import has failed.
    package var errorCode: String?
    package var version: Int?
    package var root: String?
    /// Whether `version` is new.
    package var changed: Bool?

    private enum CodingKeys: String, CodingKey {
        case id, source, dataset, path, owner, state, created, updated, objects, bytes, unchanged
        case removed, units, peers, failed, failures, skipped, skips, error, version, root, changed
        case warned, warnings
        case fetchedObjects = "fetched_objects"
        case fetchedBytes = "fetched_bytes"
        case completedUnits = "completed_units"
        case keptBytes = "kept_bytes"
        case errorCode = "error_code"
    }

    package init(id: String, source: String, dataset: String, created: WallTime, updated: WallTime)
    {
        self.id = id
        self.source = source
        self.dataset = dataset
        self.created = created
        self.updated = updated
    }
}

extension APIPath {
    package static let imports = "/imports"
    package static func importJob(_ id: String) -> String { "\(imports)/\(id)" }
}

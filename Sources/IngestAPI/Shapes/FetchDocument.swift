/// A request to pin a DAG by its CID, as shown by `GET /fetches/{id}`.
package struct FetchDocument: Equatable, Sendable, Codable {
    package enum State: String, Sendable, Codable {
        case queued, fetching, pinned, failed, cancelled

        package var isFinal: Bool { self != .queued && self != .fetching }
    }

    package var id: String
    package var cid: String
    package var name: String
    package var created: WallTime
    package var state = State.queued
    /// Blocks obtained so far, without those reused from a base.
    package var blocks = 0
    package var bytes = 0
    /// Why the job failed, or the failure that it is retrying.
    package var error: String?
    /// The raw value of an `ErrorCode`, once the job has failed.
    package var errorCode: String?

    private enum CodingKeys: String, CodingKey {
        case id, cid, name, created, state, blocks, bytes, error
        case errorCode = "error_code"
    }

    package init(id: String, cid: String, name: String, created: WallTime) {
        self.id = id
        self.cid = cid
        self.name = name
        self.created = created
    }
}

extension APIPath {
    package static let fetches = "/fetches"
    package static func fetch(_ id: String) -> String { "\(fetches)/\(id)" }
}

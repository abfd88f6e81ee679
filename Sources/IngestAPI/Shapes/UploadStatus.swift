/// How an upload is doing, as `GET /uploads/{id}` shows it.
package struct UploadStatus: Equatable, Sendable, Codable {
    package enum State: String, Codable, Sendable {
        case open, committed, aborted
    }

    /// Whether the result of a committed upload can be read now.
    package enum Content: String, Codable, Sendable {
        case readable
        /// Peers that hold it are down.
        case offline
        case lost

        /// Why an earlier commit must not be reported as a success.
        package func failure(ofUpload id: String) -> (code: ErrorCode, message: String)? {
            let start = "upload \(id) was committed, but"
            return switch self {
            case .readable: nil
            case .offline: (.unavailable, "\(start) servers that hold its data are down")
            case .lost: (.shardUnreadable, "\(start) data has been lost since; upload it again")
            }
        }
    }

    /// The time for which an upload without a coordinator keeps its sealed shards.
    package struct Wait: Equatable, Sendable, Codable {
        package var since: WallTime
        /// The earliest expiry.
        package var until: WallTime
        /// Names its owner and its space, and the commands that continue or release it.
        package var note: String

        package init(since: WallTime, until: WallTime, note: String) {
            (self.since, self.until, self.note) = (since, until, note)
        }
    }

    /// How far the commit of an upload with many blocks has come.
    package struct Commit: Equatable, Sendable, Codable {
        /// The step that counts the links whose blocks have been looked up.
        package static let verifying = "verifying"
        /// The step that counts the stored pages of the dataset's index.
        package static let indexing = "indexing"

        package var step: String
        package var done: Int
        package var total: Int

        package init(step: String, done: Int, total: Int) {
            self.step = step
            self.done = done
            self.total = total
        }
    }

    /// The message of `error` for a stream that has stored all of its blocks.
    package static let sealedStreamReason = "the stream is complete"

    package var id: String
    package var state: State
    package var name: String
    /// The ID of the token that opened it; `nil` without access control.
    package var owner: String?
    /// The peer that takes the upload in.
    package var coordinator: String
    package var opened: WallTime
    /// Bytes of the body that are acknowledged, where the peer that is asked takes the upload in.
    package var offset: UInt64?
    /// Bytes that have arrived, acknowledged or not. Set where `offset` is not known.
    package var received: UInt64?
    /// Bytes of the whole body, if the client said so.
    package var length: UInt64?
    package var shardsSealed: Int
    package var reservedBytes: UInt64
    /// The block bytes in its sealed shards and in those that it has taken over, until it ends.
    package var sealedBytes: UInt64?
    /// Set while its coordinator is down, or, in the state `aborted`, can never finish it.
    package var waiting: Wait?
    /// The open upload that has taken over its sealed shards.
    package var continuedBy: String?
    /// The IDs of its streams that still accept data.
    package var streams: [String]?
    /// Set during its commit, if the peer that is asked is its coordinator.
    package var commit: Commit?
    /// The root, once it is committed.
    package var root: String?
    /// The version that the commit resulted in.
    package var dataset: AddedVersion?
    /// Set while its root is spread over fewer hosts or zones than usual.
    package var warning: String?
    /// Whether the version or plain pin that it has made is still live.
    package var isPinned: Bool?
    /// Set once it is committed. Releases up to 0.7.0 have neither this field nor the next.
    package var content: Content?
    /// The dataset that it writes to, if that existed when the upload opened.
    package var datasetID: Int?
    /// When its last byte arrived. These four are set while its coordinator is reachable.
    package var lastActive: WallTime?
    package var bytesPerSecond: Int?
    package var secondsLeft: Int?
    /// Its client has gone, or has stopped sending.
    package var isIdle: Bool?
    /// Why it was aborted.
    package var error: ErrorDocument?

    private enum CodingKeys: String, CodingKey {
        case id, state, name, owner, coordinator, opened, offset, received, length, root, error
        case dataset, warning, waiting, streams, content, commit
        case datasetID = "dataset_id"
        case isPinned = "pinned"
        case lastActive = "last_active"
        case bytesPerSecond = "bytes_per_second"
        case secondsLeft = "seconds_left"
        case isIdle = "idle"
        case sealedBytes = "sealed_bytes"
        case continuedBy = "continued_by"
        case shardsSealed = "shards_sealed"
        case reservedBytes = "reserved_bytes"
    }

    package init(
        id: String, state: State, name: String, coordinator: String, opened: WallTime,
        offset: UInt64? = nil, received: UInt64? = nil, length: UInt64? = nil,
        shardsSealed: Int = 0, reservedBytes: UInt64 = 0, root: String? = nil,
        error: ErrorDocument? = nil
    ) {
        self.id = id
        self.state = state
        self.name = name
        self.coordinator = coordinator
        self.opened = opened
        self.offset = offset
        self.received = received
        self.length = length
        self.shardsSealed = shardsSealed
        self.reservedBytes = reservedBytes
        self.root = root
        self.error = error
    }
}

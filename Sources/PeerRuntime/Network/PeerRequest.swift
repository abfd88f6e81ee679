import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// The peer protocol. The client and the responder share this encoding of its requests.
package enum PeerRequest: Equatable, Sendable {
    /// Responds with `ClusterInfo` as JSON.
    case clusterInfo
    /// Makes a member probe all others. Responds with its `PeerLink`s as JSON. A peer passes the request
    /// on if it names another member. Since release 0.9.0.
    case links(of: PeerID)
    /// Responds with a snapshot of the replicated state.
    case state
    /// Responds with a page of the audit trail, which is empty at its end.
    case audit(after: AuditPosition)
    /// Responds with the applied log index in decimal.
    case appliedIndex
    /// The body is the statement of a root receipt. Responds with its signature.
    case signReceipt
    /// Responds with the block, or with 404 once the peer has applied `minimumIndex`.
    case block(CID, minimumIndex: LogIndex)
    /// The body is a message for `PeerReadService`.
    case read
    /// The body is the shard. Responds with a `SignedReceipt` as JSON.
    case store(ShardTransfer)
    /// Ends the peer's pending recovery, if it has one.
    case finishRecovery
    /// Makes a root record durable once the peer has applied `minimumIndex`.
    case saveRecord(UploadID, minimumIndex: LogIndex)
    /// The body is a small write to a draft. Any status but 200 means that it was not stored.
    case write(minimumIndex: LogIndex)
    /// A client's request for an upload that the peer coordinates.
    case forwarded(method: String, target: String)

    package static let forwardingPrefix = "/peer/api"

    package var method: String {
        switch self {
        case .clusterInfo, .links, .state, .audit, .appliedIndex, .block: "GET"
        case .signReceipt, .read, .finishRecovery, .saveRecord, .write: "POST"
        case .store: "PUT"
        case .forwarded(let method, _): method
        }
    }

    /// The path and query.
    package var target: String {
        switch self {
        case .clusterInfo: "/peer/cluster"
        case .links(let peer): "/peer/links/\(peer)"
        case .state: "/peer/state"
        case .audit(let position): "/peer/audit/\(position)"
        case .appliedIndex: "/peer/applied"
        case .signReceipt: "/peer/receipts"
        case .block(let cid, let index): "/peer/blocks/\(cid)?index=\(index)"
        case .read: "/peer/reads"
        case .finishRecovery: "/peer/finish-recovery"
        case .saveRecord(let id, let index): "/peer/records/\(id)?index=\(index)"
        case .write(let index): "/peer/writes?index=\(index)"
        case .store(let transfer): Self.target(of: transfer)
        case .forwarded(_, let target): Self.forwardingPrefix + target
        }
    }

    /// The path and query of a request for one holder. Only `store` names a disk in its query.
    package func target(on holder: PeerRecord) -> String {
        guard case .store = self, !holder.isMember else { return target }
        return target + "&disk=\(holder.peer)"
    }

    /// The disk that a target names; `nil` for the data directory.
    package static func disk(in target: String) throws(PeerRequestError) -> PeerID? {
        guard let text = Query(of: target)["disk"] else { return nil }
        do { return try PeerID(text) } catch { throw .invalid("disk") }
    }

    /// A peer that is still joining needs the cluster info, the state and its audit trail.
    package var requiresMembership: Bool {
        switch self {
        case .clusterInfo, .state, .audit: false
        default: true
        }
    }

    /// Whether a restarted peer serves the request while it waits for quorum.
    package var isServedWithoutQuorum: Bool {
        switch self {
        case .clusterInfo, .links, .block, .read: true
        case .state, .audit, .appliedIndex, .signReceipt, .store, .finishRecovery, .saveRecord,
            .write, .forwarded:
            false
        }
    }

    /// Unknown query parameters are ignored, so that later versions can add some.
    package init(method: String, target: String) throws(PeerRequestError) {
        if target.hasPrefix(Self.forwardingPrefix + "/") {
            let rest = String(target.dropFirst(Self.forwardingPrefix.count))
            self = .forwarded(method: method, target: rest)
            return
        }
        let path = target.prefix { $0 != "?" }
        let query = Query(of: target)
        let words = path.split(separator: "/").map { String($0) }
        guard words.count >= 2, words[0] == "peer" else { throw .unknown }
        switch (method, words[1], words.count) {
        case ("GET", "cluster", 2): self = .clusterInfo
        case ("GET", "links", 3):
            do { self = .links(of: try PeerID(words[2])) } catch { throw .invalid("peer") }
        case ("GET", "state", 2): self = .state
        case ("GET", "audit", 3):
            guard let position = AuditPosition(words[2]) else { throw .invalid("position") }
            self = .audit(after: position)
        case ("GET", "applied", 2): self = .appliedIndex
        case ("POST", "receipts", 2): self = .signReceipt
        case ("POST", "reads", 2): self = .read
        case ("POST", "finish-recovery", 2): self = .finishRecovery
        case ("POST", "writes", 2):
            self = .write(minimumIndex: LogIndex(rawValue: try query.number("index")))
        case ("POST", "records", 3):
            guard let id = UploadID(words[2]) else { throw .invalid("record") }
            self = .saveRecord(id, minimumIndex: LogIndex(rawValue: try query.number("index")))
        case ("GET", "blocks", 3):
            let index = LogIndex(rawValue: try query.number("index", default: 0))
            self = .block(try Self.cid(words[2], name: "block"), minimumIndex: index)
        case ("PUT", "uploads", 5): self = .store(try Self.transfer(words, query))
        default: throw .unknown
        }
    }

    private static func target(of transfer: ShardTransfer) -> String {
        let resource =
            switch transfer.framing {
            case .archive(let shard, let blockCount):
                "shards/\(transfer.number)?shard=\(shard)&blocks=\(blockCount)&"
            case .stream: "streams/\(transfer.number)?"
            }
        let attempt = transfer.attempt > 0 ? "&attempt=\(transfer.attempt)" : ""
        let continuation = transfer.continuation.map {
            "&offset=\($0.offset)&confirm=\($0.confirmationByteCount)"
        }
        return "/peer/uploads/\(transfer.upload)/\(resource)"
            + "version=\(transfer.allocationVersion)&index=\(transfer.minimumIndex)\(attempt)"
            + (continuation ?? "")
    }

    private static func transfer(
        _ words: [String], _ query: Query
    ) throws(PeerRequestError) -> ShardTransfer {
        let framing: ShardFraming
        switch words[3] {
        case "streams": framing = .stream
        case "shards":
            let blockCount = Int(clamping: try query.number("blocks"))
            guard blockCount > 0 else { throw .invalid("blocks") }
            let shard = try cid(query["shard"] ?? "", name: "shard")
            framing = .archive(shard: shard, blockCount: blockCount)
        default: throw .unknown
        }
        guard let upload = UploadID(words[2]) else { throw .invalid("upload") }
        guard let number = Int(words[4]), number >= 0 else { throw .invalid("number") }
        var transfer = ShardTransfer(
            upload: upload, number: number, framing: framing,
            allocationVersion: Int(clamping: try query.number("version")),
            attempt: try query.number("attempt", default: 0),
            minimumIndex: LogIndex(rawValue: try query.number("index")))
        if query["offset"] != nil {
            transfer.continuation = ShardTransfer.Continuation(
                offset: Int(clamping: try query.number("offset")),
                confirmationByteCount: Int(clamping: try query.number("confirm")))
        }
        return transfer
    }

    private static func cid(_ text: String, name: String) throws(PeerRequestError) -> CID {
        do { return try CID(text) } catch { throw .invalid(name) }
    }

    /// The protocol's values are alphanumeric, so they need no percent-decoding.
    private struct Query {
        let items: [Substring]

        init(of target: String) {
            items = target.drop { $0 != "?" }.dropFirst().split(separator: "&")
        }

        subscript(name: String) -> String? {
            items.first { $0.hasPrefix(name + "=") }.map { String($0.dropFirst(name.count + 1)) }
        }

        func number(
            _ name: String, default fallback: UInt64? = nil
        ) throws(PeerRequestError) -> UInt64 {
            if self[name] == nil, let fallback { return fallback }
            guard let text = self[name], let value = UInt64(text) else { throw .invalid(name) }
            return value
        }
    }
}

/// Why a request is not part of the peer protocol.
package enum PeerRequestError: Error, Equatable, CustomStringConvertible {
    case unknown
    case invalid(String)

    package var description: String {
        switch self {
        case .unknown: "unknown path in the peer protocol"
        case .invalid(let name): "the peer request has a missing or invalid '\(name)' parameter"
        }
    }
}

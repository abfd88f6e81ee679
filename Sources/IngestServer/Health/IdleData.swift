import EditService
import IngestAPI
import PeerRuntime
import Pinset
import ShardPlanner

/// Uncommitted data that no client is writing. It holds space and quota until it is discarded, so
/// refusals and `health` name it before they advise anything else.
struct IdleData: Equatable, Sendable {
    struct Item: Equatable, Sendable {
        /// Such as `draft night of logs`.
        var name: String
        /// Without replicas and parity.
        var byteCount: Int
        var lastActive: WallTime
        /// What discards it; `nil` if the token may not.
        var remedy: String?
    }

    private static let namedCount = 3

    /// The largest first.
    private let items: [Item]

    /// - Parameter limitByteCount: The quota or the capacity. A negligible part of it is omitted.
    init(_ items: [Item] = [], limitByteCount: Int = 0) {
        let isNegligible = Self.byteCount(of: items) < limitByteCount / 1000
        self.items =
            isNegligible ? [] : items.sorted { ($1.byteCount, $0.name) < ($0.byteCount, $1.name) }
    }

    /// Names the largest items, and how to discard the first one that the token may discard.
    var text: String? {
        guard !items.isEmpty else { return nil }
        let named = items.prefix(Self.namedCount)
        var parts = named.map {
            "\($0.name) (\(ByteCountText.text($0.byteCount)), unused since "
                + "\(WallTime(seconds: $0.lastActive.seconds)))"
        }
        if items.count > named.count { parts.append("and \(items.count - named.count) more") }
        let advice =
            named.lazy.compactMap(\.remedy).first.map {
                "discard what is not needed, as with \($0)"
            }
            ?? "ask the owner or an admin to discard what is not needed"
        return "idle uploads and drafts hold \(ByteCountText.text(Self.byteCount(of: items))): "
            + "\(parts.joined(separator: ", ")); \(advice)"
    }

    /// Inserts the text between a refusal's cause and its advice, which follows a semicolon.
    func named(in message: String) -> String {
        guard let text else { return message }
        let end = message.firstRange(of: "; ")?.lowerBound ?? message.endIndex
        return "\(message[..<end]); \(text)\(message[end...])"
    }

    private static func byteCount(of items: [Item]) -> Int {
        Int(clamping: items.reduce(Int128(0)) { $0 + Int128($1.byteCount) })
    }
}

extension IdleData {
    /// What is short: the space of the cluster, or the quota of the token's owner.
    enum Limit {
        case space
        case quota
    }

    /// Has only what the token may see.
    init(
        holding limit: Limit, seenBy token: TokenRecord?, _ activities: UploadActivities,
        in state: PinsetState
    ) {
        func isListed(_ name: String, _ owner: String?) -> Bool {
            token?.maySee(name: name, owner: owner) != false
                && (limit == .space || owner.map(state.currentOwner) == token?.owner)
        }
        var items: [Item] = []
        var written: Set<DraftID> = []
        for upload in state.clientUploads(where: { isListed($0.name, $0.owner) })
        where upload.successor == nil && upload.leader == nil {
            if let item = Item(upload, for: token, activities, in: state) {
                items.append(item)
            } else if let draft = state.draft(writtenWith: upload.options) {
                written.insert(draft.id)
            }
        }
        let stopped = state.importJobs.filter { state.keptDraft(of: $0) != nil }
        let stoppedImports = Dictionary(stopped.map { ($0.draft, $0.id) }) { first, _ in first }
        for draft in state.allDrafts where !written.contains(draft.id) {
            guard let dataset = state.dataset(draft.id.dataset),
                isListed(dataset.name, dataset.owner),
                let item = Item(draft, of: dataset, keptBy: stoppedImports[draft.id], for: token)
            else { continue }
            items.append(item)
        }
        let capacity = state.holders.reduce(Int128(0)) { $0 + Int128($1.capacityByteCount) }
        self.init(
            items.filter { $0.byteCount > 0 },
            limitByteCount: limit == .space ? Int(clamping: capacity) : token?.quotaByteCount ?? 0)
    }
}

extension IdleData.Item {
    /// `nil` unless the upload waits for its client or its coordinator.
    fileprivate init?(
        _ upload: UploadRecord, for token: TokenRecord?, _ activities: UploadActivities,
        in state: PinsetState
    ) {
        guard upload.lease != nil else { return nil }
        var status = UploadStatus(upload, in: state)
        activities.describe(UploadActivities.receivers(of: upload, in: state), in: &status)
        guard status.isIdle == true || status.waiting != nil else { return nil }
        let options = upload.options
        // A reservation covers one replica or one fragment.
        let reserved = state.writers(of: upload.id).flatMap(state.reservations(of:))
            .filter { !$0.peers.isEmpty }.reduce(Int128(0)) { $0 + Int128($1.byteCount) }
        let mayAbort = token?.mayChange(name: options.name, owner: options.owner) != false
        self.init(
            name: "upload \(upload.id)" + (options.name.isEmpty ? "" : " to \(options.name)"),
            byteCount: Int(
                clamping: Int128(status.sealedBytes ?? 0)
                    + reserved * Int128(options.policy.erasure?.dataCount ?? 1)),
            lastActive: status.lastActive ?? status.opened,
            remedy: mayAbort ? "`ingest-cli uploads abort \(upload.id)`" : nil)
    }

    /// `nil` for a bucket's draft, which has the objects that S3 clients read, and for the daemon's own.
    ///
    /// - Parameter job: The stopped import that has written the draft.
    fileprivate init?(
        _ draft: Draft, of dataset: Dataset, keptBy job: String?, for token: TokenRecord?
    ) {
        let name: String
        let remedy: String
        var mayDiscard = token?.mayChange(name: dataset.name, owner: dataset.owner)
        if let job {
            name = "the stopped import to \(dataset.name)"
            remedy = "`ingest-cli imports cancel \(job)`"
            mayDiscard = token.map {
                $0.isAdmin || $0.scopes.contains(.import) && $0.owner == dataset.owner
            }
        } else if draft.id.name.hasPrefix(DraftAddress.multipartPrefix) {
            name = "a multipart upload to \(dataset.name)"
            remedy = "AbortMultipartUpload in an S3 client"
        } else if draft.isInternal || draft.id.name == DraftID.objects {
            return nil
        } else {
            let owner = dataset.owner == token?.owner ? "" : " --owner \(dataset.owner ?? "none")"
            name = "draft \(draft.id.name) of \(dataset.name)"
            remedy =
                "`ingest-cli draft discard \(Self.quoted(dataset.name)) "
                + "--draft \(draft.id.name)\(owner)`"
            if !draft.isTemporary {
                mayDiscard = token?.mayRemove(name: dataset.name, owner: dataset.owner)
            }
        }
        self.init(
            name: name,
            byteCount: Int(clamping: draft.writes.reduce(Int128(0)) { $0 + Int128($1.byteCount) }),
            lastActive: WallTime(milliseconds: draft.updatedAt.millisecondsSinceEpoch),
            remedy: mayDiscard == false ? nil : remedy)
    }

    /// One word for a shell.
    private static func quoted(_ name: String) -> String {
        name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_./".contains($0)) }
            ? name : "'" + name.replacing("'", with: "'\\''") + "'"
    }
}

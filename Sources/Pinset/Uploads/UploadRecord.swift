import Multiformats
import ShardPlanner

/// How deep a pin reaches, by the names of ipfs-cluster.
package enum PinMode: UInt8, Sendable {
    case recursive = 0
    case direct = 1
}

/// Text that a user attached to a pin: keys are unique and ascending by their bytes.
package struct PinMetadata: Equatable, Sendable {
    package struct Entry: Equatable, Sendable {
        package let key: String
        package let value: String
    }

    /// The entry with the ID of the owner.
    package static let ownerKey = "token"

    package let entries: [Entry]

    package init(_ values: [String: String] = [:]) {
        self.init(values.map { Entry(key: $0.key, value: $0.value) })
    }

    /// Takes entries in any order; their keys must differ in their bytes.
    init(_ entries: [Entry]) {
        self.entries = entries.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
    }

    package subscript(key: String) -> String? { entries.first { $0.key == key }?.value }

    package var withoutOwner: PinMetadata {
        PinMetadata(entries.filter { $0.key != Self.ownerKey })
    }

    /// The size of all keys and values.
    package var byteCount: Int {
        entries.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
    }

    /// The entries without their order.
    package var dictionary: [String: String] {
        Dictionary(entries.map { ($0.key, $0.value) }, uniquingKeysWith: { first, _ in first })
    }
}

/// Background jobs store files as uploads, so that reservations, intake and cleanup are shared.
package enum UploadPurpose: Equatable, Sendable {
    /// A client's data, completed by `commitUpload`.
    case content
    /// Completed by `attachIndex`.
    case index
    /// Completed by `switchLayouts`.
    case compaction
    /// New files for an existing shard or fragment, opened by `beginRepair`.
    indirect case repair(CID)
}

/// What an upload asks for; most of it ends up in its pins.
package struct UploadOptions: Equatable, Sendable {
    /// Name of the pins; may be empty.
    package var name: String
    package var policy: AllocationPolicy
    /// Sum of block sizes that a shard stays below; `nil` for one shard without a limit.
    package var shardLimitByteCount: Int?
    /// When the pin ends; `nil` for never, or where `lifetime` says it.
    package var expireAt: LogTime?
    /// How long the pin stays from the commit on, in milliseconds.
    package var lifetime: Int?
    package var metadata: PinMetadata
    /// Where else the content is, by the user's word; shown again, not used.
    package var origins: [String]
    package var mode: PinMode
    /// The peer that takes the bytes and proposes the upload's commands.
    package var coordinator: PeerID
    /// File bytes of one copy as far as known when the upload opens; checked against all free
    /// space, so that what cannot fit is refused before its first byte.
    package var expectedByteCount: Int?
    package var purpose = UploadPurpose.content
    /// The layout whose shards the upload may reuse. It is kept until the upload ends.
    package var base: UploadID?
    /// Further layouts, draft writes, layers or open uploads, kept likewise. Needs cluster version 3.
    package var sources: [UploadID] = []
    /// `nil` before cluster version 3, and once the upload has become a claim.
    package var request: ClaimRequest?
    /// New shards are compressed (RFC 0039). Needs cluster version 4.
    package var compresses = false

    package init(
        name: String, policy: AllocationPolicy, shardLimitByteCount: Int?, coordinator: PeerID,
        expireAt: LogTime? = nil, lifetime: Int? = nil, metadata: PinMetadata = PinMetadata(),
        origins: [String] = [],
        mode: PinMode = .recursive, expectedByteCount: Int? = nil
    ) {
        self.name = name
        self.policy = policy
        self.shardLimitByteCount = shardLimitByteCount
        self.coordinator = coordinator
        self.expireAt = expireAt
        self.lifetime = lifetime
        self.metadata = metadata
        self.origins = origins
        self.mode = mode
        self.expectedByteCount = expectedByteCount
    }

    var reusesShards: Bool { base != nil || !sources.isEmpty }

    /// What holds for a pin that begins at a time.
    package func pinned(at start: LogTime) -> UploadOptions {
        var options = self
        options.base = nil
        options.sources = []
        options.request = nil
        guard let lifetime else { return options }
        options.lifetime = nil
        let (end, isNever) = start.millisecondsSinceEpoch.addingReportingOverflow(UInt64(lifetime))
        options.expireAt = isNever ? nil : LogTime(millisecondsSinceEpoch: end)
        return options
    }

    /// The later of two ends of a pin; `nil` is never.
    static func later(_ first: LogTime?, _ second: LogTime?) -> LogTime? {
        guard let first, let second else { return nil }
        return max(first, second)
    }
}

/// An upload: open, or ended and remembered for a while.
package struct UploadRecord: Equatable, Sendable {
    package enum Phase: Equatable, Sendable {
        case open
        case committed(root: CID, at: LogTime)
        case aborted(reason: String, at: LogTime)
        /// A repair, index or compaction upload has succeeded.
        case completed(at: LogTime)
    }

    package var id: UploadID
    package var options: UploadOptions
    package var openedAt: LogTime
    package var openedIndex: LogIndex
    /// How often it was renewed; an expiry names the count it saw.
    package var renewals = 0
    package var phase: Phase = .open
    /// The command that ended it; `nil` while it is open.
    package var endedIndex: LogIndex?
    /// Set by the commit, from cluster version 3 on.
    package var result: ClaimResult?

    /// The layers that the base had when the upload opened, if it was a stack.
    var stackedBaseLayers: [UploadID] = []
    /// The layers that the sources had when the upload opened. Both are empty once it has ended.
    var sourceLayers: [UploadID] = []
    /// Set for a resumable upload, from cluster version 6 on.
    package var lease: UploadLease?

    package var isOpen: Bool { phase == .open }

    /// The layers that the base had when the upload opened.
    package var baseLayers: [UploadID] {
        stackedBaseLayers.isEmpty ? options.base.map { [$0] } ?? [] : stackedBaseLayers
    }

    /// The layers of the base and the sources. They stay for as long as the upload is open.
    package var heldLayers: [UploadID] { (baseLayers + sourceLayers).withoutRepeats }

    func holds(_ layer: UploadID) -> Bool {
        baseLayers.contains(layer) || sourceLayers.contains(layer)
    }

    /// Version 1 records a successful repair as an abort with this reason.
    package static let copyIsMade = "the copy is made"

    /// What has become of an upload.
    package enum Ending: String, CaseIterable, Sendable {
        case committed, aborted
        /// It made a further copy of a shard.
        case copied
    }

    /// Indexes, compactions and the batches of drafts appear in no listing or metric.
    package var isInternal: Bool {
        options.purpose == .index || options.purpose == .compaction
            || options.role != .requested
    }

    /// `nil` while it is open, and for an internal upload, a stream or one that was continued.
    package var ending: Ending? {
        if isInternal { return nil }
        // Uploads that join or continue each other count once, as the one that ends them.
        if leader != nil || lease?.fence?.successor != nil { return nil }
        return switch phase {
        case .completed: .copied
        case .open: nil
        case .committed: .committed
        case .aborted(let reason, _): reason == Self.copyIsMade ? .copied : .aborted
        }
    }

    /// When it ended; `nil` while it is open.
    package var endedAt: LogTime? {
        switch phase {
        case .open: nil
        case .committed(_, let at), .aborted(_, let at), .completed(let at): at
        }
    }
}

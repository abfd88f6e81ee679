import Multiformats
import ShardPlanner

/// A layout, a draft write or a tree of attributes that consists of layers (RFC 0025). Derived from
/// its row, never saved.
struct LayerStack: Sendable {
    /// Oldest first.
    var layers: [UploadID]
    /// The root of a layout, or the run of a draft write.
    var root: CID
    var draft: DraftID?
    /// Set for a tree of attributes, whose `draft` only names it in reports.
    var attributesOf: ClaimID?
    var terms: StackTerms
    /// By layer, the numbers of the shards that an earlier layer has too.
    var repeated: [UploadID: Set<Int>] = [:]
    /// The cluster DAG leaves of a layout that have the maximum number of links.
    var fullLeaves: [CID] = []

    /// The pinned or restorable root whose content this is.
    var storedRoot: CID? { draft == nil ? root : nil }
}

/// What a stack requires of its layers.
struct StackTerms: Equatable, Sendable {
    enum Kind: Sendable { case pinned, restorable, draft }

    var kind: Kind
    var policies: [AllocationPolicy]
    /// Their quotas count the shards, or their allowances for removed data if `kind` is `restorable`.
    var chargedOwners: [String]
}

/// The stacks that list a layer. Their terms are counted, because most stacks have the same ones.
struct StackUses: Equatable, Sendable {
    private(set) var ids: Set<UploadID> = []
    /// Distinct, in an order that does not depend on history.
    private(set) var policies: [AllocationPolicy] = []
    private var counts: [(terms: StackTerms, count: Int)] = []

    var isEmpty: Bool { ids.isEmpty }
    var chargedOwners: Set<String> { owners { $0 != .restorable } }
    var removedOwners: Set<String> { owners { $0 == .restorable } }

    static func == (left: Self, right: Self) -> Bool {
        left.ids == right.ids && left.counts.count == right.counts.count
            && left.counts.allSatisfy { own in right.counts.contains { $0 == own } }
    }

    func contains(_ kind: StackTerms.Kind) -> Bool { counts.contains { $0.terms.kind == kind } }

    mutating func insert(_ id: UploadID, _ terms: StackTerms) {
        ids.insert(id)
        count(terms, times: 1)
    }

    mutating func remove(_ id: UploadID, _ terms: StackTerms) {
        ids.remove(id)
        count(terms, times: -1)
    }

    private func owners(where isIncluded: (StackTerms.Kind) -> Bool) -> Set<String> {
        Set(counts.filter { isIncluded($0.terms.kind) }.flatMap(\.terms.chargedOwners))
    }

    private mutating func count(_ terms: StackTerms, times: Int) {
        if let index = counts.firstIndex(where: { $0.terms == terms }) {
            counts[index].count += times
            guard counts[index].count == 0 else { return }
            counts.remove(at: index)
        } else {
            counts.append((terms, times))
        }
        let all = counts.flatMap(\.terms.policies).map { ($0.wire.encoded, $0) }
        policies = Dictionary(all) { first, _ in first }
            .sorted { $0.key.lexicographicallyPrecedes($1.key) }.map(\.value)
    }
}

extension UploadID {
    /// The ID of the stack that this upload creates. The upload's own ID names its layer.
    package var stackID: UploadID { UploadID(high: ~high, low: ~low) }
}

/// A pinned or restorable layout, the attributes of a version, or a write of a draft.
package struct LayerHolder: Equatable, Sendable {
    package let id: UploadID
    /// Reaches every block that the holder needs, except the unreachable CAR blocks of a flat one.
    package let root: CID
    /// Oldest first.
    package let layers: [UploadID]
    package let policy: AllocationPolicy
    package let shardLimitByteCount: Int?
    package let draft: DraftID?

    /// Whether the holder is its only layer, whose index then lists exactly the live blocks.
    package var isFlat: Bool { layers == [id] }
}

/// The totals of one layer.
package struct LayerSummary: Equatable, Sendable {
    package let id: UploadID
    /// The root in the header of its index; `nil` for an upload that has not committed.
    package let root: CID?
    /// Satisfies all of its holders.
    package let policy: AllocationPolicy
    package let shardCount: Int
    package let blockCount: Int
    package let payloadByteCount: Int
}

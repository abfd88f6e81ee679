import IngestAPI
import Pinset

/// What a client has seen of the draft that it commits or discards.
package struct DraftCondition: Sendable {
    private let identity: Int?
    private let tags: EntityTags?

    /// `nil` without a condition.
    ///
    /// - Parameter tags: Of `If-Match`. The draft's ID in quotes also admits later writes, and "0"
    ///   stands for no draft.
    package init?(identity: Int?, tags: EntityTags?) {
        guard identity != nil || tags != nil else { return nil }
        self.identity = identity
        self.tags = tags
    }

    /// The entity tag of a draft with these writes. A merge does not change it.
    package static func tag(of writes: [DraftWrite]) -> String {
        "\"\(writes.first?.firstSequence ?? 0)/\(writes.last?.sequence ?? 0)\""
    }

    /// - Parameter writes: All that the request would take; empty if there is no draft.
    package func check(_ writes: [DraftWrite], of draft: String, in dataset: String)
        throws(DatasetEditError)
    {
        let found = writes.first?.firstSequence ?? 0
        guard identity ?? found == found else { throw .draftEnded(dataset: dataset, draft: draft) }
        guard let tags, !tags.lists("\"\(found)\""), !tags.lists(Self.tag(of: writes)),
            !tags.isAny || writes.isEmpty
        else { return }
        throw tags.listsTag(beginningWith: "\"\(found)/")
            ? .draftWritten(dataset: dataset, draft: draft)
            : .otherDraft(dataset: dataset, draft: draft)
    }
}

import ClusterCore
import Pinset
import ShardPlanner

/// The dataset or draft that an authorized caller writes to, with the policy and quota that apply.
package struct EditDestination: Equatable, Sendable {
    /// Their request has the author, the message, the version condition, the CID options and the draft.
    package var options: UploadOptions
    package var intent: AddIntent?
    package var quotaByteCount: Int?
    package var conditions = EditConditions()

    package init(options: UploadOptions, intent: AddIntent?, quotaByteCount: Int?) {
        self.options = options
        self.intent = intent
        self.quotaByteCount = quotaByteCount
    }

    package var name: String { options.name }
    package var owner: String? { options.owner }
    package var draft: String? { options.request?.draft }

    /// `nil` unless the request names both a draft and the ID of its dataset.
    package var draftID: DraftID? {
        draft.flatMap { name in options.request?.dataset.map { DraftID(dataset: $0, name: name) } }
    }

    /// For a write that adds no content, and may therefore use the reserved space and exceed the quota.
    package var asRemoval: EditDestination {
        var removal = self
        removal.quotaByteCount = nil
        removal.options.request?.isRemoval = options.request?.isEdit == true
        return removal
    }

    /// The same dataset, caller and policy, for plain writes to one of its internal drafts.
    package func inInternalDraft(_ name: String) -> EditDestination {
        var copy = self
        (copy.options.base, copy.options.sources) = (nil, [])
        (copy.options.expireAt, copy.options.lifetime) = (nil, nil)
        copy.conditions = EditConditions()
        copy.options.request?.draft = name
        copy.options.request?.commitsDraft = false
        copy.options.request?.isTemporary = false
        copy.options.request?.expectedVersion = nil
        copy.options.request?.message = ""
        copy.options.request?.deferred = nil
        return copy
    }

    package func plan(_ id: UploadID = .random()) -> CommitMachine.Plan {
        var plan = CommitMachine.Plan(upload: id, options: options)
        plan.intent = intent
        plan.quotaByteCount = quotaByteCount
        return plan
    }
}

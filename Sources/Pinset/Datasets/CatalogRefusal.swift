import Multiformats

/// Why a command on claims, datasets or owners changed nothing.
package enum CatalogRefusal: Equatable, Sendable, CustomStringConvertible {
    /// A claim or dataset that the proposer had read is gone or removed.
    case claimChanged
    /// 0 stands for no version.
    case versionConflict(dataset: String, expected: Int, newest: Int)
    case numberUnavailable(Int)
    case tagged(reference: String, tag: String)
    case tagExists(tag: String, reference: String)
    case invalidTag(String)
    case unknownTag(String)
    case tooManyTags(reference: String)
    case nameTaken(String)
    /// `owner` is a name or an ID. The description omits it, because not every token may learn it.
    case nameOfOtherOwner(String, owner: String)
    /// The request makes sense only for a dataset, but has no name.
    case needsName
    case tooLong(field: String, byteCount: Int, limit: Int)
    /// The change could delete data, which the caller may not do.
    case needsManageScope(reference: String)
    case lowersRedundancy(reference: String)
    case unknownToken(String)
    case restrictedAdmin
    /// The draft or the version below it is no longer as the proposer had read it.
    case draftChanged
    case draftFull(String)
    case invalidDraft(String)
    case cidOptionsDiffer(draft: String, expected: String)
    case hasDraft(dataset: String, draft: String)
    /// The dataset that a write began with was removed or transferred.
    case datasetGone(String)
    /// An edit on another peer has priority.
    case editInProgress
    case tooManyEmptyDatasets
    case locked(reference: String, until: LogTime)
    /// A working peer or disk cannot be given up while any version is locked.
    case holdsLockedData(PeerID)
    case drainWeakensLock(reference: String)

    package var description: String {
        switch self {
        case .claimChanged:
            "the version or dataset was removed concurrently; check it and repeat the command"
        case .versionConflict(let dataset, let expected, let newest):
            "dataset '\(dataset)' has "
                + (newest == 0 ? "no version" : "version \(newest) as its newest")
                + ", but the add expected " + (expected == 0 ? "none" : "version \(expected)")
                + "; review the difference and add again"
        case .numberUnavailable(let number):
            "version number \(number) is out of range or has been used; omit it to get the next one"
        case .tagged(let reference, let tag):
            "\(reference) has the tag '\(tag)', so it cannot be removed, moved or given an expiry; "
                + "remove the tag with `ingest-cli dataset untag` first"
        case .locked(let reference, _):
            "\(reference) is locked, so it cannot be removed, moved, expired or given less "
                + "redundancy against disk, host or zone failures; `ingest-cli versions` shows when "
                + "the lock ends"
        case .holdsLockedData(let holder):
            "\(holder) is up and may hold shards of locked versions; drain it instead"
        case .drainWeakensLock(let reference):
            "\(reference) is locked, and would survive fewer host or zone failures after this drain; "
                + "add or start a replacement first"
        case .tagExists(let tag, let reference):
            "the tag '\(tag)' is already on \(reference); choose another tag, or untag that version"
        case .invalidTag(let tag):
            "\(tag.debugDescription) is not a valid tag; use up to \(VersionTag.byteLimit) letters, "
                + "digits, '.', '_' and '-', but not a number, '\(VersionTag.latest)', '.' or '..'"
        case .unknownTag(let tag):
            "no version has the tag \(tag.debugDescription); `ingest-cli versions` lists the tags"
        case .tooManyTags(let reference):
            "\(reference) has \(VersionTag.countLimit) tags, which is the limit; remove one first"
        case .nameTaken(let name):
            "the owner already has a dataset '\(name)' with live or restorable versions, drafts or "
                + "multipart uploads; choose another name, or rename or delete that dataset"
        case .nameOfOtherOwner(let name, _):
            "another owner has the dataset '\(name)', and cluster.unique-names allows no second one; "
                + "choose another name, or use a token of that owner"
        case .needsName: "this applies only to a version of a dataset; specify a name"
        case .tooLong(let field, let byteCount, let limit):
            "the \(field) has \(byteCount) bytes, but the limit is \(limit); shorten it"
        case .needsManageScope(let reference):
            "this change can shorten the lifetime of \(reference); use a token with the manage or "
                + "admin scope"
        case .lowersRedundancy(let reference):
            "this would lower the redundancy of \(reference); omit the options for replicas, erasure "
                + "code and allocations, or use a token with the manage or admin scope"
        case .unknownToken(let id):
            "there is no valid token \(id); `ingest-cli tokens ls` lists them"
        case .draftChanged: "the draft has changed concurrently; repeat the command"
        case .draftFull(let name):
            "draft '\(name)' has \(Draft.writeLimit) writes that are not merged yet; retry shortly"
        case .invalidDraft(let name):
            "\(name.debugDescription) is not a valid draft name; use up to \(VersionTag.byteLimit) "
                + "letters, digits, '.', '_' and '-', but not a number or '\(VersionTag.latest)'"
        case .cidOptionsDiffer(let draft, let expected):
            "draft '\(draft)' was written with other CID options (\(expected)); use the same ones"
        case .hasDraft(let dataset, let draft):
            "dataset '\(dataset)' has uncommitted changes in draft '\(draft)'; commit them, or "
                + "remove them with `ingest-cli draft discard NAME --draft \(draft)`"
        case .datasetGone(let name):
            // Clients recognize this refusal by its wording, in `FailureKind`.
            "dataset '\(name)' was removed or transferred during the write, which has changed "
                + "nothing; check `ingest-cli dataset ls` and repeat the command"
        case .editInProgress: "a long edit of the dataset is in progress; repeat the command"
        case .tooManyEmptyDatasets:
            "the owner has \(PinsetState.emptyDatasetLimit) empty datasets and buckets, which is the "
                + "limit; remove some of those in `ingest-cli dataset ls --removed`"
        case .restrictedAdmin:
            "an admin token cannot be restricted to datasets; use the scopes read, ingest and manage"
        }
    }
}

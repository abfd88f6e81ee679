import Multiformats
import ShardPlanner

/// A disagreement between root records, or with a backup, that a rule of RFC 0034 has decided.
package enum RecoveryConflict: Hashable, Sendable {
    /// An older record has another name for the dataset.
    case renamed(from: String, to: String)
    /// Two datasets of one owner have the same name. The older one has a new name.
    case nameTaken(String, movedTo: String)
    /// A version's number belongs to another root. Both texts are references, such as `NAME@7`.
    case numberTaken(String, movedTo: String)
    /// The tag was on two versions.
    case tagTaken(String, removedFrom: String, keptAs: String? = nil)
    /// A draft has moved on without some writes, which are now in another draft of its dataset.
    case draftContinued(String, of: String, movedTo: String)
    /// Two epochs have changed this setting of a dataset or a version.
    case changedTwice(String, of: String)
    /// Two owners had the same name. Both texts are owner IDs.
    case ownerJoined(String, with: String)
    /// A root, or a write of a draft, is omitted because one of its layers has no record.
    case layerMissing(UploadID, root: CID, name: String, draft: String?)
    /// So many versions and plain pins of a root are omitted because their own records are gone.
    case claimsMissing(count: Int, root: CID)
}

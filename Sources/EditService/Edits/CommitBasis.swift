import Multiformats

/// What a commit may replace in the newest version (RFC 0058).
package enum CommitBasis: Sendable {
    /// What each path had when the draft wrote to it.
    case eachWrite
    /// What the version with this root has; `nil` for nothing.
    case version(CID?)
    case anything
}

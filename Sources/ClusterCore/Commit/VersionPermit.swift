import Multiformats
import Pinset

/// Shows that a root has passed the guards of a new version. No root is pinned without it, and only
/// `VersionPublisher` issues one, so those guards are in one place.
package struct VersionPermit: Sendable {
    /// `nil` if the command needs no attributes.
    private let attributes: AttributeChange?

    package init(attributes: AttributeChange?) { self.attributes = attributes }

    /// The command that adds a stored root.
    package func claim(_ root: CID, _ options: UploadOptions, _ intent: AddIntent) -> Command {
        guard let attributes else { return .catalog(.claimRoot(root, options, intent)) }
        return .catalog(.claimVersion(root, options, intent, attributes))
    }

    func completing(_ content: CommitMachine.Content) -> CommitMachine.Content {
        var completed = content
        completed.attributes = attributes
        return completed
    }
}

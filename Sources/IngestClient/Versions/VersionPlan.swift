import FileImport
import Importer
import Multiformats

/// A source that has been read, and the CAR that commits it.
///
/// `@unchecked Sendable`: one upload owns it, and reads its scratch file one call at a time.
package struct VersionPlan: @unchecked Sendable {
    /// `nil` without a base.
    package let summary: VersionSummary?
    let content: SourceContent
    /// The missing blocks that no stream has stored. Empty if the plan was not made for sending.
    let rest: SectionSpool
    /// The length of the CAR of those blocks.
    let carByteCount: Int

    package var root: ImportedEntry { content.root }
    package var omissions: [WalkOmissions] { content.omissions }
    var base: CID? { summary?.base }
}

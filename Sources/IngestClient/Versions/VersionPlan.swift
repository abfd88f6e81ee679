import FileImport
import Importer
import IngestAPI
import Multiformats

/// A hashed source, and the partial CAR that turns its base into it.
///
/// `@unchecked Sendable`: one upload owns it, and reads its scratch files one call at a time.
package struct VersionPlan: @unchecked Sendable {
    package let root: ImportedEntry
    package let omissions: [WalkOmissions]
    package let summary: VersionSummary
    /// The size of the whole tree, which the service cannot derive from a partial CAR.
    let totals: AddParameters.Totals
    let base: BaseBlocks
    /// Without the leaves that streams have stored.
    let recipe: ArchiveRecipe
    /// Equal for plans that produce the same CAR.
    let fingerprints: [UInt64]

    var bodyByteCount: UInt64 {
        UInt64(CARHeader(roots: [root.cid]).encoded.count) + recipe.byteCount
    }
}

extension RecipeBody {
    convenience init(_ input: AddInput, _ plan: VersionPlan, form: MultipartWriter?) throws {
        let content = Content(
            root: plan.root, header: CARHeader(roots: [plan.root.cid]), recipe: plan.recipe,
            locations: Dictionary(uniqueKeysWithValues: input.trees.map { ($0.name, $0.argument) }),
            followsSymlinks: input.followsSymlinks, omissions: plan.omissions,
            isLive: input.live != nil)
        try self.init(content, form: form)
    }
}

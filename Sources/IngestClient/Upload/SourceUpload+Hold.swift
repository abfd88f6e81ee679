import IngestAPI
import Multiformats

/// A pipe cannot send the blocks that it has omitted, so it holds its base until it commits.
///
/// Other sources do not. Their uploads stay open after a failure, and would then keep the user from
/// freeing the space that the rerun needs.
extension SourceUpload {
    /// Opens the upload that holds the base, and makes it the predecessor. Streams join it too.
    ///
    /// - Returns: `nil` if the upload proceeds without a base.
    mutating func holdBase() async throws -> BaseBlocks? {
        guard let base = try await context.describeBase(name: parameters.pin.name),
            let hold = try await openHold(on: base.root)
        else { return nil }
        current.adopt(hold, hasOtherWriters: true)
        context.baseHold = hold
        predecessor = Predecessor(
            upload: hold, blocks: .none(scratch: context.workshop.scratch), isJoinable: true)
        return try await source.blocks(of: base, in: context)
    }

    /// - Returns: `nil` if the default base has been deleted since it was selected.
    private func openHold(on root: CID) async throws -> String? {
        var parameters = parameters
        parameters.base = root.description
        parameters.terms.holdsBase = true
        do {
            return try await context.openUpload(
                parameters, byteCount: nil, blockCount: nil, continuing: nil, isSaved: false)
        } catch  where FailureKind(error) == .baseRemoved && context.base == .newestVersion {
            return nil
        }
    }
}

import FileImport
import Multiformats

/// Produces the blocks of an upload. The attempts of one upload use it, one after another.
protocol UploadSource: Sendable {
    var kind: UploadSituation.Source { get }

    /// Identifies the source across processes, whatever the options are.
    func locations() throws -> [String]

    /// Refuses a source that must not be uploaded, before any request is made.
    func prepare() throws

    /// Finds at least those blocks of a base that the source has too.
    ///
    /// - Returns: `nil` if the upload proceeds without a base.
    func blocks(of base: (root: CID, isComplete: Bool), in context: UploadContext) async throws
        -> BaseBlocks?

    /// `nil` if that would mean reading the content.
    func measure(in context: UploadContext) async throws -> SourceSize?

    /// About the most blocks that a source of this size has.
    func blockCount(of size: SourceSize) throws -> Int

    /// Passes every block to the filter, except those that it knows the filter to omit.
    func plan(through filter: BlockFilter, in context: UploadContext) async throws -> VersionPlan

    /// Prepares for reading a source that has changed.
    ///
    /// - Returns: Whether another walk can read that file, although it changes.
    @discardableResult
    func noteChange(_ change: FileChanged?) -> Bool

    /// Drops what was kept for a rerun.
    func noteCommit(in context: UploadContext)
}

extension UploadSource {
    func prepare() {}
    func measure(in context: UploadContext) -> SourceSize? { nil }
    /// Assumes the chunks of Kubo's defaults.
    func blockCount(of size: SourceSize) -> Int { size.totalByteCount >> 18 }
    @discardableResult func noteChange(_ change: FileChanged?) -> Bool { false }
    func noteCommit(in context: UploadContext) {}
}

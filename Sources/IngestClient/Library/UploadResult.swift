import FileImport

/// An uploaded tree and the dataset version that it resulted in.
public struct UploadResult: Sendable {
    public let root: ImportedTree
    /// `nil` without a name.
    public let version: Int?
    /// False if there is no `version`, or if the root already was the newest one.
    public let isNewVersion: Bool
}

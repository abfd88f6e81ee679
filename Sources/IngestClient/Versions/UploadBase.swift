/// The stored root whose blocks an upload reuses instead of sending them again.
public enum UploadBase: Equatable, Sendable {
    /// The newest usable version with the upload's name, if there is one.
    case newestVersion
    /// A CID, a dataset name or `NAME@VERSION`. The upload fails before sending data if it is unknown or forbidden.
    case root(String, owner: String? = nil)
    /// Sends and stores everything.
    case disabled
}

/// The response of `POST` and `PUT /add/NAME/PATH`.
package struct AddSummary: Equatable, Sendable, Codable {
    package var dataset: String
    package var draft: String?
    /// See `EditDocument`.
    package var draftIdentity: Int?
    /// The version and its root are absent for a write to a draft.
    package var version: Int?
    package var root: String?
    /// The path and query that read the file or list the directory.
    package var url: String?
    /// False if the dataset already had this content.
    package var changed: Bool
    /// The files in the request. The counts are absent if an earlier request was repeated.
    package var files: Int?
    package var receivedBytes: Int?
    /// The bytes of the new blocks, before compression and redundancy.
    package var storedBytes: Int?
    package var toleratedFailures: ToleratedFailures?
    package var warning: String?

    private enum CodingKeys: String, CodingKey {
        case dataset, draft, version, root, url, changed, files, warning
        case draftIdentity = "draft_id"
        case receivedBytes = "received_bytes"
        case storedBytes = "stored_bytes"
        case toleratedFailures = "tolerated_failures"
    }

    package init(_ edit: EditDocument) {
        dataset = edit.dataset
        draft = edit.draft
        draftIdentity = edit.draftIdentity
        version = edit.version
        root = edit.root
        changed = edit.changed
        warning = edit.warning
    }
}

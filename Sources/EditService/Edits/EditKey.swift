import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

/// Identifies the repetitions of one request, so that it is applied at most once.
///
/// Its attempts take their upload IDs from one sequence, and each begins only after the state has
/// recorded the abort of the previous one. The state thus remembers the result with its uploads. A
/// small write opens no upload with that ID, and its commit creates the record.
package struct EditKey: Sendable {
    private let text: String

    /// - Parameter text: Covers the caller and the whole request.
    package init(_ text: String) { self.text = text }

    /// The first upload that was not aborted. It is open, committed or not used yet.
    func currentUpload(in state: PinsetState) throws -> UploadID {
        var number = 0
        while true {
            let id = try UploadID(hashing: "edit \(number) \(text)")
            guard case .aborted = state.upload(id)?.phase else { return id }
            number += 1
        }
    }
}

extension UploadID {
    package init(hashing text: String) throws {
        let digest = try Array(text.utf8).withUnsafeBytes { try BlockHasher(.sha2_256).digest($0) }
        guard let id = UploadID(bytes: digest[..<16]) else {
            preconditionFailure("an upload ID has 16 bytes")
        }
        self = id
    }
}

extension PinsetState {
    /// What a committed upload did as an edit. The counts of entries are not recorded.
    package func editDocument(of id: UploadID) -> EditDocument? {
        guard let upload = upload(id), case .committed(let root, _) = upload.phase else {
            return nil
        }
        var document = EditDocument(
            dataset: bindingDataset(upload.options).name, draft: upload.options.request?.draft,
            changed: upload.result?.isNew ?? true)
        guard let result = upload.result else {
            document.draftIdentity = draftIdentity(writtenBy: id)
            return document
        }
        document.root = root.description
        document.version = claim(result.claim)?.version?.number
        return document
    }
}

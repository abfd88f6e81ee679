import Importer
import IngestAPI
import Multiformats

/// What the request that commits an upload reports.
package struct UploadResult: Sendable {
    package let entry: ImportedEntry
    /// `nil` without a base.
    package let reuse: AddedOutput.Reuse?
    package internal(set) var archive: ArchiveSummary?
    package internal(set) var unpacked: UnpackedTotals?
    /// The additional roots of a CAR.
    package internal(set) var siblings: [ImportedEntry] = []
    package internal(set) var dataset: AddedVersion?
    /// Set for an upload with a target. `entry` is then the new version's root, if there is one.
    package internal(set) var edit: EditDocument?
    /// The holders of the last new shard; empty if all of them are data directories.
    package internal(set) var disks: [PeerID] = []
    /// `nil` for an edit, which has its own.
    package internal(set) var warning: String?
    package internal(set) var compression: CompressedSizes?
    /// What the body of an edit has brought. The files of a CAR are not counted.
    package internal(set) var fileCount: Int?
    package internal(set) var contentByteCount: UInt64 = 0
    package internal(set) var storedByteCount = 0
}

/// What later requests learn about a committed resumable upload.
package struct CompleteUpload: Sendable {
    package let root: CID
    /// Bytes of its body.
    package let length: Int
    /// The client's `Upload-Metadata`.
    package let metadata: String?
    package internal(set) var dataset: AddedVersion?
    package internal(set) var edit: EditDocument?

    package init(root: CID, length: Int, metadata: String?) {
        self.root = root
        self.length = length
        self.metadata = metadata
    }

    /// The root of an edited version cannot be compared with that of the uploaded entry.
    package func checkRoot(is expected: CID?) throws(UploadServiceError) {
        if edit?.root == nil { try root.checkIsExpected(expected) }
    }
}

extension CID {
    /// - Parameter expected: The root that the client computed, if it sent one.
    package func checkIsExpected(_ expected: CID?) throws(UploadServiceError) {
        if let expected, expected.asV1 != asV1 { throw .unexpectedRoot(self, expected: expected) }
    }
}

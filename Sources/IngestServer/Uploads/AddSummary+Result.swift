import Importer
import IngestAPI
import Multiformats
import Pinset
import UploadService

extension AddSummary {
    /// Describes an edit with the protection that its version or draft has now.
    init(_ edit: EditDocument, at path: DatasetPath, owner: String?, in state: PinsetState) throws {
        self.init(edit)
        url = ReadLocation.url(of: path, in: edit.dataset, draft: edit.draft)
        var assessor = RootAssessor(offline: state.downPeers)
        var tolerance: FailureTolerance?
        if let root = try edit.root.flatMap({ try state.root(CID($0)) }) {
            tolerance = assessor.condition(of: root, in: state).toleratedFailures
        } else if let dataset = state.dataset(nil, orNamed: edit.dataset, owner: owner),
            let draft = state.userDrafts(of: dataset.id).first(where: { $0.id.name == edit.draft })
        {
            tolerance = assessor.toleratedFailures(of: draft, in: state)
        }
        toleratedFailures = tolerance.map { ToleratedFailures($0) }
    }

    /// For a file whose `Content-Encoding` has been removed, and that is no gzip file afterwards.
    mutating func warnIfNamedAsGzip(_ path: DatasetPath) {
        let name = String(decoding: path.components.last ?? [], as: UTF8.self).lowercased()
        guard name.hasSuffix(".gz") || name.hasSuffix(".tgz") else { return }
        let notice =
            "the file is named like a gzip file, but was stored expanded; omit Content-Encoding to "
            + "store the compressed bytes"
        warning = warning.map { "\($0). \(notice)" } ?? notice
    }

    mutating func count(_ result: UploadResult, receivedByteCount: Int) {
        files = result.fileCount
        receivedBytes = receivedByteCount
        storedBytes = changed ? result.storedByteCount : 0
        var warnings = [warning].compactMap(\.self) + (result.unpacked?.warnings.messages ?? [])
        // A pipe cannot be told from a file, because a buffering proxy or client adds a length.
        if result.contentByteCount == 0 {
            warnings.append(
                "the content was empty; if it came from a pipe, check the command that writes it")
        }
        if let unpacked = result.unpacked, let first = unpacked.skippedPaths.first {
            let entries = unpacked.skippedCount.counting("special file")
            warnings.append("skipped \(entries) of the archive, such as \(first)")
        }
        warning = warnings.isEmpty ? nil : warnings.joined(separator: ". ")
    }
}

import Importer
import IngestAPI
import Multiformats
import Pinset
import UploadService

extension AddSummary {
    /// Describes an edit with the protection that its version or draft has now.
    init(_ edit: EditDocument, owner: String?, in state: PinsetState) throws {
        self.init(edit)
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

import IngestClient
import ShardPlanner

/// A `VersionSummary` as text and as the `version` object of JSON output.
struct VersionReport: Encodable {
    private let base: String
    private let newFiles: Int?
    private let changedFiles: Int?
    private let unchangedFiles: Int?
    private let removedFiles: Int?
    private let sentBytes: UInt64
    private let storedBytes: UInt64
    private let reusedBytes: UInt64

    private enum CodingKeys: String, CodingKey {
        case base
        case newFiles = "new_files"
        case changedFiles = "changed_files"
        case unchangedFiles = "unchanged_files"
        case removedFiles = "removed_files"
        case sentBytes = "sent_bytes"
        case storedBytes = "stored_bytes"
        case reusedBytes = "reused_bytes"
    }

    init(_ summary: VersionSummary) {
        base = summary.base.description
        newFiles = summary.files?.new
        changedFiles = summary.files?.changed
        unchangedFiles = summary.files?.unchanged
        removedFiles = summary.files?.removed
        sentBytes = summary.sentByteCount
        storedBytes = summary.storedByteCount
        reusedBytes = summary.reusedByteCount
    }

    func lines(isDryRun: Bool) -> [String] {
        var rows = [("base", base)]
        if let newFiles, let changedFiles, let unchangedFiles {
            let counts = "\(newFiles) new, \(changedFiles) changed, \(unchangedFiles) unchanged"
            rows.append(("files", counts + (removedFiles.map { ", \($0) removed" } ?? "")))
        }
        let sizes = [sentBytes, storedBytes, reusedBytes].map {
            ByteCountText.text(Int(clamping: $0))
        }
        let labels = isDryRun ? ["to send", "to store", "reused"] : ["sent", "stored", "reused"]
        rows.append(("data", zip(sizes, labels).map { "\($0) \($1)" }.joined(separator: ", ")))
        // Aligned with the `cluster DAG` or `profile` line next to them.
        let width = isDryRun ? 13 : 8
        return rows.map { "\($0)\(String(repeating: " ", count: width - $0.count))\($1)" }
    }
}

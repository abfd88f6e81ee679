import FileImport
import IngestAPI
import IngestClient

/// One line of `diff` or of `get --update --dry-run`.
struct ChangeLine {
    let kind: DraftChangesPage.Change.Kind
    let path: String
    let isDirectory: Bool
    var old: String?
    var new: String?
    var isAmendment = false

    func print(_ service: ServiceOptions) throws {
        let (sign, word) =
            switch kind {
            case .added: ("+", "added")
            case .removed: ("-", "removed")
            case .changed: ("M", "modified")
            }
        var fields = ["change": word, "path": path, "type": isDirectory ? "directory" : "file"]
        fields["old"] = old
        fields["new"] = new
        fields["only"] = isAmendment ? "attributes" : nil
        let suffix = (isDirectory ? "/" : "") + (isAmendment ? " (attributes)" : "")
        try service.report(fields, as: "\(sign) \(path)\(suffix)")
    }
}

extension ChangeLine {
    /// - Parameter isCopyNew: The change leads from the stored tree to the copy, not the reverse.
    init(_ difference: CopyDifference, isCopyNew: Bool) {
        let kind: DraftChangesPage.Change.Kind =
            switch difference.kind {
            case .extra: isCopyNew ? .added : .removed
            case .missing: isCopyNew ? .removed : .added
            case .content, .attributes: .changed
            }
        self.init(
            kind: kind, path: RawPath(names: difference.path).description,
            isDirectory: difference.isDirectory, isAmendment: difference.kind == .attributes)
    }
}

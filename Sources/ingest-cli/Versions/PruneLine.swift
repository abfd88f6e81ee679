import IngestAPI

/// What `prune` reports for one version.
struct PruneLine: Encodable {
    enum Action: String, Encodable {
        case kept, skipped, removed
        case wouldRemove = "would-remove"
    }

    /// The reasons that the `--keep-` options give. The others are safeguards.
    private static let rules: Set = ["last", "within", "hourly", "daily", "weekly", "monthly"]

    private static let explanations = [
        "newest-permanent": "the newest version that does not expire",
        "last-to-expire": "the version that expires last",
        "newest-with-files": "the newest version with files",
        "newest-available": "the newest readable version",
        "date-in-doubt": "a wrong clock may have misdated it or the next version",
        "locked": "locked",
        "same-add": "added together with a kept version",
    ]

    let action: Action
    let root: String
    let created: String
    let version: Int
    let reasons: [String]
    let undoEnd: WallTime?

    private enum CodingKeys: String, CodingKey {
        case action, root, created, version, reasons
    }

    init(_ verdict: CatalogVersion, isDryRun: Bool) {
        action =
            if verdict.kept == false {
                isDryRun ? .wouldRemove : .removed
            } else {
                verdict.reasons == ["shared"] ? .skipped : .kept
            }
        root = verdict.pin.root
        created = "\(verdict.pin.created)"
        undoEnd = verdict.removedUntil
        version = verdict.version
        reasons = verdict.reasons ?? []
    }

    var text: String { "\(action.rawValue.replacing("-", with: " ")) \(root) (\(created))\(note)" }

    private var note: String {
        var words = ["version \(version)"]
        switch action {
        case .skipped: words.append("it was also added under another name or token")
        case _ where reasons == [CatalogVersion.purged]:
            words.append("removed earlier, and permanently by --now")
        case .wouldRemove: words.append("no rule keeps it")
        case .removed: break
        case .kept:
            words += reasons.map {
                Self.rules.contains($0) ? "keep-\($0)" : Self.explanations[$0] ?? $0
            }
        }
        let undo = undoEnd.map { "; `dataset restore` can undo this until \($0)" } ?? ""
        return ": " + words.joined(separator: ", ") + undo
    }
}

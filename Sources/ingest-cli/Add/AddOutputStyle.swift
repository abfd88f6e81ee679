import Importer
import IngestAPI
import IngestClient
import Multiformats

/// Which lines an add prints.
enum AddOutputStyle {
    /// `added CID path` for every entry.
    case full
    /// CIDs of all entries.
    case quiet
    /// The CID of the root.
    case rootOnly
    /// One JSON object an entry.
    case json

    /// Prints an entry below the root, unless only the root is wanted.
    func printEntry(_ entry: ImportedEntry) throws {
        if self != .rootOnly { try Console.shared.printLines(line(entry)) }
    }

    /// Prints the root of an upload, and how it differs from its base.
    func printRoot(_ outcome: SourceUpload.Outcome) throws {
        for cid in outcome.otherRoots {
            let entry = ImportedEntry(
                path: [], cid: cid, cumulativeByteCount: 0, fileByteCount: 0, kind: .file)
            try Console.shared.printLines(line(entry))
        }
        var text = line(outcome.root)
        let report = outcome.version.map(VersionReport.init)
        if self == .json, let report {
            let field = try Array(",\"version\":".utf8) + JSONBody.encode(report)
            text.insert(contentsOf: field, at: text.count - "}\n".utf8.count)
        }
        try Console.shared.printLines(text)
        guard self == .full, let report else { return }
        try Console.shared.flush()
        for line in report.lines(isDryRun: false) { Console.shared.printError(line) }
    }

    func line(_ entry: ImportedEntry) -> [UInt8] {
        var line: [UInt8] = []
        switch self {
        case .full:
            line +=
                Array("added \(entry.cid) ".utf8) + Console.shared.shown(entry.path)
                + [UInt8(ascii: "\n")]
        case .quiet, .rootOnly:
            line += Array("\(entry.cid)\n".utf8)
        case .json:
            AddedOutput.appendLine(
                name: entry.path, cid: entry.cid, size: entry.cumulativeByteCount, to: &line)
        }
        return line
    }
}

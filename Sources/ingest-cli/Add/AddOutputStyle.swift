import Importer
import IngestAPI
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

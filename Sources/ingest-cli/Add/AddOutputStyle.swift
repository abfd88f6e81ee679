import Importer
import IngestAPI
import IngestClient
import Multiformats

/// Which lines an add prints.
enum AddOutputStyle: Equatable {
    /// `added CID path` for every entry.
    case full
    /// CIDs of all entries.
    case quiet
    /// The CID of the root.
    case rootOnly
    /// One JSON object an entry.
    case json
    /// For a terminal: the version, its size and its protection.
    case summary(listsEntries: Bool)

    /// The style without `-q`, `-Q` and JSON. A pipe or a file gets every entry.
    static func usual(isVerbose: Bool) -> AddOutputStyle {
        Console.shared.outputIsTerminal ? .summary(listsEntries: isVerbose) : .full
    }

    var isSummary: Bool { if case .summary = self { true } else { false } }

    /// - Parameter source: Tells the uploads of one command apart.
    static func printSummary(
        _ outcome: SourceUpload.Outcome, of source: String?, took duration: Duration,
        _ client: ServiceClient
    ) async throws {
        let root = outcome.root.cid.description
        let version = outcome.dataset.map { "\($0.name)@\($0.version)" }
        try Console.shared.printLine(
            [version, root, source].compactMap(\.self).joined(separator: " "))
        if outcome.dataset?.created == false {
            try Console.shared.printLine("no change, so no version was created")
        }
        for other in outcome.otherRoots { try Console.shared.printLine("also stored \(other)") }
        try await TransferSummary.print(outcome, root: root, took: duration, client)
    }

    /// Prints an entry below the root, unless only the root is wanted.
    func printEntry(_ entry: ImportedEntry) throws {
        guard self != .rootOnly, self != .summary(listsEntries: false) else { return }
        try Console.shared.printLines(line(entry))
    }

    /// Prints the root of an upload, how it differs from its base, and its version.
    func printRoot(_ outcome: SourceUpload.Outcome) throws {
        for cid in outcome.otherRoots {
            let entry = ImportedEntry(
                path: [], cid: cid, cumulativeByteCount: 0, fileByteCount: 0, kind: .file)
            try Console.shared.printLines(line(entry))
        }
        var text = line(outcome.root)
        let report = outcome.version.map(VersionReport.init)
        if self == .json {
            try Self.append(report, as: "version", to: &text)
            try Self.append(outcome.compression, as: "compression", to: &text)
            try Self.append(outcome.dataset, as: "dataset", to: &text)
        }
        try Console.shared.printLines(text)
        let summary =
            (report?.lines(isDryRun: false) ?? []) + Self.lines(outcome.compression)
            + Self.lines(outcome.dataset)
        guard self == .full, !summary.isEmpty else { return }
        try Console.shared.flush()
        for line in summary { Console.shared.printError(line) }
    }

    static func lines(_ sizes: CompressedSizes?) -> [String] {
        sizes.map { ["blocks  \($0.text)"] } ?? []
    }

    private static func lines(_ added: AddedVersion?) -> [String] {
        guard let added else { return [] }
        let note = added.created ? "" : " already has this content; no version was created"
        return ["version \(added.name)@\(added.version)\(note)"]
    }

    private static func append(_ value: (some Encodable)?, as key: String, to line: inout [UInt8])
        throws
    {
        guard let value else { return }
        let field = try Array(",\"\(key)\":".utf8) + JSONBody.encode(value)
        line.insert(contentsOf: field, at: line.count - "}\n".utf8.count)
    }

    func line(_ entry: ImportedEntry) -> [UInt8] {
        var line: [UInt8] = []
        switch self {
        case .full, .summary:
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

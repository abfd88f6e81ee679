import Importer
import IngestAPI
import Multiformats
import ShardReading

/// How the gateway lists a directory.
package enum ListingFormat: String, CaseIterable, Sendable {
    case json, html

    /// The first of the client's types that selects a listing, if any.
    init?(accepting types: [AcceptedType]) {
        let formats: [String: ListingFormat] = [
            "text/html": .html, "application/x-ndjson": .json, "application/json": .json,
        ]
        guard let format = types.compactMap({ formats[$0.name] }).first else { return nil }
        self = format
    }

    var contentType: String {
        self == .html ? "text/html; charset=utf-8" : "application/x-ndjson"
    }
}

/// Streams the entries of a directory in their stored order, with their types and file sizes.
struct DirectoryListing: Sendable {
    private static let batchCount = 64

    let format: ListingFormat
    /// The directory's names below the root.
    let path: [[UInt8]]
    /// Selected the dataset, so links must repeat it.
    let owner: String?

    func write(_ directory: Content, to output: ContentWriter) async throws {
        if format == .html { try await output.write(Array(head.utf8)) }
        var batch: [DirectoryEntry] = []
        func flush() async throws {
            let entries = try await EntryRoutes.describe(batch, in: directory.dataset)
            for (link, entry) in zip(batch, entries) {
                try await output.write(format == .html ? row(link, entry) : line(link, entry))
            }
            batch = []
        }
        try await directory.blocks(.entity(nil)).forEachEntry(
            of: directory.cid, block: directory.block
        ) {
            batch.append($0)
            if batch.count == Self.batchCount { try await flush() }
        }
        try await flush()
        if format == .html { try await output.write(Array("</table>\n".utf8)) }
    }

    private func line(_ link: DirectoryEntry, _ entry: DirectoryPage.Entry) -> [UInt8] {
        var line = Array(#"{"name":"#.utf8)
        JSONText.appendString(link.name, to: &line)
        line += #","cid":"\#(entry.cid)""#.utf8
        if link.tsize > 0 { line += #","size":\#(link.tsize)"#.utf8 }
        line += #","type":"\#(entry.type.rawValue)""#.utf8
        if entry.type == .file { line += #","file_size":\#(entry.size)"#.utf8 }
        return line + "}\n".utf8
    }

    private var head: String {
        let names = path.map { String(decoding: $0, as: UTF8.self) + "/" }
        let title = "Index of /" + Self.escaped(names.joined())
        let parent =
            path.isEmpty ? "" : "<tr><td>\(anchor("../", text: "../"))</td><td></td></tr>\n"
        return """
            <!DOCTYPE html>
            <html lang="en">
            <meta charset="utf-8">
            <meta name="viewport" content="width=device-width">
            <title>\(title)</title>
            <h1>\(title)</h1>
            <table>
            <tr><th align="left">Name</th><th align="right">Bytes</th></tr>
            \(parent)
            """
    }

    /// A name from a CAR that cannot be part of a path, such as "..", gets no link.
    private func row(_ link: DirectoryEntry, _ entry: DirectoryPage.Entry) -> [UInt8] {
        let slash = entry.type == .directory ? "/" : ""
        let name =
            link.isPathComponent
            ? anchor(entry.segment + slash, text: entry.name + slash) : Self.escaped(entry.name)
        let size = entry.type == .file ? "\(entry.size)" : ""
        return Array("<tr><td>\(name)</td><td align=\"right\">\(size)</td></tr>\n".utf8)
    }

    /// Links are relative, so that they also work under a proxy's prefix.
    private func anchor(_ target: String, text: String) -> String {
        let query = owner.map { "?" + QueryString.encode([QueryItem(name: "owner", value: $0)]) }
        return "<a href=\"\(target)\(query ?? "")\">\(Self.escaped(text))</a>"
    }

    /// Colons too, because some tools take every URL in a page's text for a link.
    private static func escaped(_ text: String) -> String {
        var result = ""
        for scalar in text.unicodeScalars {
            if scalar.value < 0x20 || "&<>\"':".unicodeScalars.contains(scalar) {
                result += "&#\(scalar.value);"
            } else {
                result.unicodeScalars.append(scalar)
            }
        }
        return result
    }
}

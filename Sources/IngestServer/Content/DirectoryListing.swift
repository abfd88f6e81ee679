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
    /// A directory whose entries belong to the listing.
    private struct Directory {
        let cid: CID
        /// Relative to the listed directory, and empty for that one.
        let path: [UInt8]
        let level: Int
    }

    private static let batchCount = 64
    /// These bound the memory and the work of one response. The client lists the rest separately.
    private static let directoryLimit = 4096
    private static let pathByteLimit = 1024

    let format: ListingFormat
    /// The directory's names below the root.
    let path: [[UInt8]]
    /// Selected the dataset, so links must repeat it.
    let owner: String?
    /// Above 1, the entries of subdirectories follow, level by level.
    let depth: Int

    func write(_ content: Content, to output: ContentWriter) async throws {
        if format == .html { try await output.write(Array(head.utf8)) }
        var directories = [Directory(cid: content.cid, path: [], level: 1)]
        var position = 0
        while position < directories.count {
            let parent = directories[position]
            let block = position == 0 ? content.block : try await content.dataset.block(parent.cid)
            let node = Content(cid: parent.cid, block: block, dataset: content.dataset)
            try await Self.forEachEntry(of: node) { link, entry in
                let fits = entry.type == .directory && directories.count < Self.directoryLimit
                let child = fits ? subdirectory(link, of: parent) : nil
                if let child { directories.append(child) }
                try await output.write(
                    format == .html
                        ? row(link, entry) : line(link, entry, in: parent, isListed: child != nil))
            }
            position += 1
        }
        if format == .html { try await output.write(Array("</table>\n".utf8)) }
    }

    private static func forEachEntry(
        of directory: Content, _ body: (DirectoryEntry, DirectoryPage.Entry) async throws -> Void
    ) async throws {
        var batch: [DirectoryEntry] = []
        func flush() async throws {
            let entries = try await EntryRoutes.describe(batch, in: directory.dataset)
            for (link, entry) in zip(batch, entries) { try await body(link, entry) }
            batch = []
        }
        try await directory.blocks(.entity(nil)).forEachEntry(
            of: directory.cid, block: directory.block
        ) {
            batch.append($0)
            if batch.count == batchCount { try await flush() }
        }
        try await flush()
    }

    /// `nil` if the listing omits its entries.
    private func subdirectory(_ link: DirectoryEntry, of parent: Directory) -> Directory? {
        let path = parent.path.isEmpty ? link.name : parent.path + [UInt8(ascii: "/")] + link.name
        guard parent.level < depth, link.isPathComponent, path.count <= Self.pathByteLimit else {
            return nil
        }
        return Directory(cid: link.cid, path: path, level: parent.level + 1)
    }

    private func line(
        _ link: DirectoryEntry, _ entry: DirectoryPage.Entry, in parent: Directory, isListed: Bool
    ) -> [UInt8] {
        var line = Array(#"{"name":"#.utf8)
        JSONText.appendString(link.name, to: &line)
        line += #","cid":"\#(entry.cid)""#.utf8
        if link.tsize > 0 { line += #","size":\#(link.tsize)"#.utf8 }
        line += #","type":"\#(entry.type.rawValue)""#.utf8
        if entry.type == .file { line += #","file_size":\#(entry.size)"#.utf8 }
        if !parent.path.isEmpty {
            line += #","parent":"#.utf8
            JSONText.appendString(parent.path, to: &line)
        }
        if isListed { line += #","listed":true"#.utf8 }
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

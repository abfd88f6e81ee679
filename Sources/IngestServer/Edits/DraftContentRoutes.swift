import DatasetEditing
import EditService
import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import Pinset
import ShardReading
import Telemetry

/// Lists and reads the files of a draft over the newest version, as a commit would store them.
struct DraftContentRoutes: Sendable {
    private static let pageLimit = 200

    let catalog: CatalogRoutes
    let metrics: DaemonMetrics

    private var drafts: DraftReader { catalog.maker.editor.drafts.reader }

    var routes: [Route] {
        [
            catalog.route(.get, "/drafts/entries/{path*}", [.read], list),
            catalog.route(.get, "/drafts/content/{path*}", [.read], read),
        ]
    }

    private func list(_ call: APICall) async throws -> Response {
        let parameters = try DraftParameters(parsing: call.query(), for: .changes)
        let after = try parameters.after.map(Self.key(ofCursor:)) ?? []
        return try await withEntry(parameters, call) { entry, snapshot in
            var page = DirectoryPage(node: Self.describe(entry, name: []))
            guard entry.kind == .directory else { return try .json(page) }
            let listed = try await snapshot.view.list(
                prefix: entry.key, delimiter: [UInt8(ascii: "/")], after: after,
                limit: min(parameters.limit, Self.pageLimit))
            page.entries = listed.items.compactMap { Self.describe($0, in: entry) }
            page.isTruncated = listed.isTruncated
            var response = try Response.json(page)
            if listed.isTruncated {
                response.headers[.nextPage] = listed.items.last?.key.withUnsafeBytes {
                    Multibase.base32.encode($0)
                }
            }
            return response
        }
    }

    private func read(_ call: APICall) async throws -> Response {
        let parameters = try DraftParameters(parsing: call.query(), for: .content)
        return try await withEntry(parameters, call) { entry, snapshot in
            guard entry.kind == .file, let file = entry.entry else {
                throw Problem(
                    .badRequest,
                    "'\(entry.path)' is not a file; list directories with GET /drafts/entries")
            }
            let (etag, headers) = ("\"\(file.cid)\"", call.request.headers)
            // A resumed download must not continue with the bytes of a newer file.
            let isSame = headers[.ifRange].map { $0 == etag } ?? true
            let selection = try RangeSelection(
                isSame ? headers[.range] : nil, byteCount: Int(clamping: file.fileByteCount))
            var response = Response(
                status: selection.status,
                headers: selection.headers(type: "application/octet-stream"),
                body: try await body(
                    of: file.cid, at: entry.path, range: selection.range, in: snapshot))
            response.headers[.eTag] = etag
            response.headers[.cacheControl] = "no-store"
            response.headers[.contentDisposition] = "attachment"
            response.headers[.xContentTypeOptions] = "nosniff"
            response.headers[.contentSecurityPolicy] = "sandbox"
            return response.paced(on: call.context.channel)
        }
    }

    private func withEntry(
        _ parameters: DraftParameters, _ call: APICall,
        _ respond: (ViewEntry, DraftSnapshot) async throws -> Response
    ) async throws -> Response {
        let path = try EditPath(components: call.subpath)
        let dataset = try await catalog.dataset(named: parameters.name ?? "", for: call)
        let draft = try await catalog.draft(named: parameters.draft, of: dataset)
        let address = DraftAddress(draft.id.name, of: dataset)
        return try await drafts.read(address, linearizable: false) { snapshot in
            guard let entry = try await snapshot.view.entry(at: path) else {
                throw EditError.missingPath(path)
            }
            return try await respond(entry, snapshot)
        }
    }

    /// A long download holds its file, which may be overwritten or discarded meanwhile.
    private func body(of cid: CID, at path: EditPath, range: Range<Int>, in snapshot: DraftSnapshot)
        async throws -> ResponseBody
    {
        let block = try await snapshot.content.block(cid)
        let stream = {
            @Sendable [reader = catalog.resolver.reader, metrics] (source: DatasetReader) in
            try await Content(cid: cid, block: block, dataset: source)
                .stream(range, reader: reader, metrics: metrics)
        }
        let unheld = try await stream(snapshot.content)
        let writes = snapshot.draft?.writes.map(\.id) ?? []
        guard range.count > BlockReader.unheldByteCount,
            let write = try await snapshot.view.write(ofFileAt: path, among: writes)
        else { return unheld }
        return ResponseBody(contentLength: range.count) { [drafts] writer in
            let output = writer
            try await drafts.holding(write) {
                try await stream($0 ?? snapshot.content).write(output)
            }
        }
    }

    private static func key(ofCursor text: String) throws -> [UInt8] {
        // The reason does not matter: a client only repeats cursors.
        guard let key = try? Multibase.decode(text) else { throw Problem.badCursor(text) }
        return key
    }

    /// `nil` for the directory's own key.
    private static func describe(_ item: KeyPage.Item, in directory: ViewEntry)
        -> DirectoryPage.Entry?
    {
        let name = item.key.dropFirst(directory.key.count).filter { $0 != UInt8(ascii: "/") }
        guard !name.isEmpty else { return nil }
        if case .object(let entry) = item { return describe(entry, name: name) }
        var entry = DirectoryPage.Entry(name: name, cid: "", size: 0)
        entry.type = .directory
        return entry
    }

    /// The directories of a draft have no CID or size before the commit.
    private static func describe(_ found: ViewEntry, name: [UInt8]) -> DirectoryPage.Entry {
        let file = found.kind == .directory ? nil : found.entry
        var entry = DirectoryPage.Entry(
            name: name, cid: file?.cid.description ?? "", size: file?.fileByteCount ?? 0)
        entry.type = .init(found.kind)
        return entry
    }
}

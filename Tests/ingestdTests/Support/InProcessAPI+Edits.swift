import HTTPTypes
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import ShardReading
import Testing

@testable import IngestServer
@testable import ingestd

extension InProcessAPI {
    /// More files than a flat layout is preferred for.
    static let manyFiles = Dictionary(
        uniqueKeysWithValues: (0..<1100).map { ("many/\($0)", "\($0)") })

    /// A form with one part for each path. A path that ends in a slash is a directory.
    static func form(_ files: [String: String]) -> [UInt8] {
        let parts = files.sorted { $0.key < $1.key }.map { path, content in
            let type = path.hasSuffix("/") ? "Content-Type: application/x-directory\r\n" : ""
            return "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"\(path)\"\r\n"
                + "\(type)\r\n\(content)\r\n"
        }
        return Array((parts.joined() + "--b--\r\n").utf8)
    }

    /// - Parameter hasLength: Without one, even a short form is an upload of its own.
    func post(
        _ files: [String: String], _ query: String, as scope: String = "admin",
        hasLength: Bool = true
    ) async throws -> Reply {
        let form = Self.form(files)
        var headers: HTTPFields = [.contentType: "multipart/form-data; boundary=b"]
        if hasLength { headers[.contentLength] = "\(form.count)" }
        return try await send(.post, "/add?" + query, as: scope, headers: headers, bytes: form)
    }

    @discardableResult
    func put(_ files: [String: String], _ query: String, hasLength: Bool = true) async throws
        -> EditDocument
    {
        try #require(try await post(files, query, hasLength: hasLength).json(AddedOutput.self).edit)
    }

    /// Adds the files as a whole tree, and returns its root.
    @discardableResult
    func addTree(_ files: [String: String], _ query: String = "") async throws -> String {
        let reply = try await post(files, "wrap-with-directory=true&" + query)
        return try #require(try reply.json(AddedOutput.self).cid)
    }

    @discardableResult
    func edit(_ target: String, key: String? = nil) async throws -> EditDocument {
        var headers = HTTPFields()
        headers[.idempotencyKey] = key
        return try await send(.post, target, headers: headers).json(EditDocument.self)
    }

    func newestVersion(of name: String) async throws -> CatalogVersion {
        try #require(
            try await send(.get, "/catalog/\(name)/versions").lines(CatalogVersion.self).first)
    }

    /// Checks the totals and the content of the newest version, and that an import has its root.
    func expectTree(
        _ files: [String: String], in name: String, _ options: String = "",
        sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
        let version = try await newestVersion(of: name).pin
        let regular = files.filter { !$0.key.hasSuffix("/") }
        #expect(version.files == UInt64(regular.count), sourceLocation: sourceLocation)
        let byteCount = regular.values.reduce(0) { $0 + UInt64($1.utf8.count) }
        #expect(version.logicalBytes == byteCount, sourceLocation: sourceLocation)
        // A reader of the layout cannot fall back to the blocks of other roots.
        let layers = try await daemon.peer.driver.read { state in
            try state.indexedLayers(of: #require(state.root(CID(version.root))).upload)
        }
        let root = try CID(version.root)
        try await daemon.reader.open(root, layers: layers).walk(root) { _, _ in }
        for (path, content) in regular where !path.hasPrefix("many/") {
            let found = try await send(.get, "/ipfs/\(name)/\(path)").text
            #expect(found == content, "\(path)", sourceLocation: sourceLocation)
        }
        // An import here would replace the layout under test.
        try await InProcessAPI.run { other in
            let imported = try await other.addTree(files, options)
            #expect(imported == version.root, sourceLocation: sourceLocation)
        }
    }

    func layerCount(of name: String) async throws -> Int {
        let root = try CID(await newestVersion(of: name).pin.root)
        return try await daemon.peer.driver.read { $0.root(root)?.layout.layers.count ?? 0 }
    }

    func openUploadCount() async throws -> Int {
        try await daemon.peer.driver.read { $0.openUploadCount }
    }
}

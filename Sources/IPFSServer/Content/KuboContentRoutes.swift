import HTTPTypes
import Hummingbird
import Importer
import IngestAPI
import IngestServer
import Multiformats
import NIOCore
import Pinset
import ShardReading
import Spill
import Telemetry
import UploadService

/// The commands of Kubo's RPC API that read content.
struct KuboContentRoutes: Sendable {
    var reader: BlockReader
    let resolver: RootResolver
    let scratch: any ScratchSpace
    let metrics: DaemonMetrics

    var routes: [Route] {
        [
            route("cat") { try await $0.cat($1) }, route("ls") { try await $0.list($1) },
            route("get") { try await $0.get($1) }, route("dag/export") { try await $0.export($1) },
            route("block/get") { try await $0.block($1) },
            route("block/stat") { try await $0.blockStatus($1) },
        ]
    }

    private func route(
        _ command: String,
        _ handler: @escaping @Sendable (Self, KuboReadParameters) async throws -> Response
    ) -> Route {
        Route(
            .post, "/api/v0/" + command, scopes: [.read], availability: .withStaleState,
            traits: [.kuboErrors, .filtersByToken]
        ) { call in
            var confined = self
            confined.reader = reader.confined(to: call.token)
            var response = try await handler(confined, parameters(of: call))
            response.headers[.xContentTypeOptions] = "nosniff"
            return response.paced(on: call.context.channel)
        }
    }

    /// Replaces the names in the arguments by their roots.
    private func parameters(of call: APICall) async throws -> KuboReadParameters {
        var items = try call.query()
        for (index, item) in items.enumerated() where item.name == "arg" {
            do {
                _ = try KuboReadParameters([item])
            } catch is CIDError {
                let text = item.value ?? ""
                // What begins with a slash has a namespace such as /ipfs/.
                let reference =
                    text.hasPrefix("/")
                    ? text.dropFirst().drop { $0 != "/" }.dropFirst() : text[...]
                let found = try await resolver.resolve(
                    String(reference), allowingPath: true, RootResolver.Context(call))
                let path = found.path.isEmpty ? "" : "/" + found.path
                items[index] = QueryItem(name: item.name, value: "\(found.root)\(path)")
            }
        }
        return try KuboReadParameters(items)
    }

    /// `offset` and `length` apply to the concatenation of the files.
    private func cat(_ parameters: KuboReadParameters) async throws -> Response {
        var offset = try parameters.number("offset", "o") ?? 0
        let limit = try parameters.number("length", "l") ?? Int.max
        var ranges: [Range<Int>] = []
        var total = 0
        var first: Content?
        for path in parameters.paths {
            let content = try await open(path)
            let node = try UnixFSNode(requested: content.cid, block: content.block)
            guard node.isFile else {
                throw Problem(
                    .badRequest,
                    "this dag node is a \(node.isDirectory ? "directory" : "\(node.type)")")
            }
            first = first ?? content
            let start = min(offset, node.fileByteCount)
            let count = min(limit - total, node.fileByteCount - start)
            ranges.append(start..<start + count)
            offset -= start
            total += count
        }
        return try await stream("text/plain", of: first, estimatedByteCount: total) {
            [ranges] output in
            // Each file is opened again, so that memory does not grow with the arguments.
            for (path, range) in zip(parameters.paths, ranges) {
                try await output.writeFile(open(path), range: range)
            }
        }
    }

    private func list(_ parameters: KuboReadParameters) async throws -> Response {
        let listing = try KuboListing(parameters, scratch: scratch)
        // Invalid arguments must fail before the response begins.
        for path in parameters.paths { _ = try parameters.text(of: await open(path).cid) }
        var headers: HTTPFields = [.contentType: APIField.json]
        if listing.isStreamed { headers[.init("X-Chunked-Output")!] = "1" }
        let body = ContentWriter.body(reader: reader, metrics: metrics) {
            try await listing.write(to: $0, opening: open)
        }
        return Response(status: .ok, headers: headers, body: body)
    }

    private func get(_ parameters: KuboReadParameters) async throws -> Response {
        let path = try parameters.onlyPath()
        var level: Int?
        if try parameters.flag("compress", "C") == true {
            level = try parameters.number("compression-level", "l", in: 1...9) ?? 6
        }
        let content = try await open(path)
        let node = try UnixFSNode(requested: content.cid, block: content.block)
        let isTar = try parameters.flag("archive", "a") == true || level == nil
        guard isTar || node.isFile else {
            throw Problem(.badRequest, "only a file can be compressed by itself; add --archive")
        }
        let byteCount =
            node.isFile
            ? node.fileByteCount : Int(clamping: node.links.reduce(UInt64(0)) { $0 &+ $1.tsize })
        let type = level == nil ? "application/x-tar" : "application/gzip"
        return try await stream(type, of: content, estimatedByteCount: byteCount, gzipLevel: level)
        { output in
            guard isTar else { return try await output.writeFile(content, range: 0..<byteCount) }
            try await output.writeTar(
                content, named: path.names.last ?? Array(path.root.description.utf8),
                mtime: UnixFSTime(seconds: WallTime.now.seconds))
        }
    }

    private func export(_ parameters: KuboReadParameters) async throws -> Response {
        let content = try await open(parameters.onlyPath())
        return try await stream("application/vnd.ipld.car", of: content) { output in
            let blocks = BlockStream(
                root: content.cid, rootBlock: content.block, scope: .all, listsDuplicates: false,
                in: content.dataset)
            try await output.writeArchive(root: content.cid, from: blocks)
        }
    }

    private func block(_ parameters: KuboReadParameters) async throws -> Response {
        let block = try await open(parameters.onlyPath()).block
        return try await stream("application/vnd.ipld.raw", of: nil) { try await $0.write(block) }
    }

    private func blockStatus(_ parameters: KuboReadParameters) async throws -> Response {
        let content = try await open(parameters.onlyPath())
        let key = try parameters.text(of: content.cid)
        return .text(
            #"{"Key":"\#(key)","Size":\#(content.block.readableBytes)}"# + "\n", type: APIField.json
        )
    }

    private func open(_ path: KuboReadParameters.Path) async throws -> Content {
        let dataset = try await reader.open(path.root)
        let cid = try await dataset.resolve(path.names, below: path.root).terminal
        return Content(cid: cid, block: try await dataset.block(cid), dataset: dataset)
    }

    /// - Parameters:
    ///   - content: What the body begins with; `nil` if it reads no further block.
    ///   - estimatedByteCount: For the progress bar of Kubo's CLI.
    private func stream(
        _ type: String, of content: Content?, estimatedByteCount: Int? = nil, gzipLevel: Int? = nil,
        _ produce: @escaping @Sendable (ContentWriter) async throws -> Void
    ) async throws -> Response {
        var headers: HTTPFields = [.contentType: type]
        headers[.init("X-Stream-Output")!] = "1"
        headers[.init("X-Content-Length")!] = estimatedByteCount.map { String($0) }
        let body =
            try await content?.download(
                gzipLevel: gzipLevel, reader: reader, metrics: metrics, produce)
            ?? ContentWriter.body(reader: reader, metrics: metrics, produce)
        return Response(status: .ok, headers: headers, body: body)
    }
}

import HTTPTypes
import Hummingbird
import Importer
import IngestAPI
import Multiformats
import NIOCore
import Pinset
import ShardReading
import Telemetry
import UploadService

/// `GET /ipfs/{cid}[/path]`: blocks, archives and the plain bytes of files, every block verified on
/// its way out.
package struct ContentRoute: Sendable {
    let reader: BlockReader
    let metrics: DaemonMetrics
    let defaultListing: ListingFormat

    package init(reader: BlockReader, metrics: DaemonMetrics, defaultListing: ListingFormat) {
        self.reader = reader
        self.metrics = metrics
        self.defaultListing = defaultListing
    }

    package var routes: [Route] {
        [
            Route(
                .get, "/ipfs/{root}/{path*}", scopes: [.read], freshness: .onMiss,
                traits: .filtersByToken
            ) {
                try await respond(to: $0)
            }
        ]
    }

    private func respond(to call: APICall) async throws -> Response {
        let query = try ContentQuery(
            call.query(), accept: call.request.headers[.accept], listing: defaultListing)
        if call.token?.isRestricted == true { try await refuseShardAccess(by: call, query) }
        let confined = ContentRoute(
            reader: reader.confined(to: call.token), metrics: metrics,
            defaultListing: defaultListing)
        let response: Response
        do {
            response = try await confined.respond(to: call.request, call.cid(), call.subpath, query)
        } catch {
            let problem = Problem(error)
            guard Self.isOnlyIfCached(call.request),
                problem.code == .blockNotFound || error is BlockUnavailable
            else { throw error }
            throw Problem(.preconditionFailed, "only-if-cached: \(problem.message)")
        }
        // A single block or a short range is written together with the head.
        let isShort = response.body.contentLength ?? .max <= ShortRead.byteCountLimit
        return isShort || query.format == .raw
            ? response : response.paced(on: call.context.channel)
    }

    private func respond(
        to request: Request, _ root: CID, _ below: [[UInt8]], _ query: ContentQuery
    ) async throws -> Response {
        let pinned = query.root ?? root
        let dataset =
            query.isStrict && query.source == nil
            ? try await reader.openStrictly(pinned, startingAt: root, clusterDAG: query.layout)
            : try await reader.open(pinned, startingAt: root, from: query.source)
        let resolution = try await dataset.resolve(below, below: root)
        guard !resolution.endsInsideBlock || query.format == .archive else {
            throw Problem(
                .badRequest,
                "the path ends inside the dag-cbor block \(resolution.terminal); request that block, or use format=car"
            )
        }
        let isPage = try await Self.isHTMLListing(resolution.terminal, in: dataset, query)
        if isPage, let redirect = Self.redirectToSlash(request) { return redirect }
        let etag = isPage ? "\"\(resolution.terminal).html\"" : query.etag(of: resolution.terminal)
        if let expected = request.headers[.ifMatch], !EntityTag.matches(etag, expected) {
            throw Problem(
                .preconditionFailed,
                "If-Match does not list the current tag \(etag); restart the read, or request "
                    + "NAME@VERSION to stay on one version")
        }
        // A part of something else than the client has is of no use to it.
        let isSame = request.headers[.ifRange].map { $0 == etag } ?? true
        let range = isSame ? request.headers[.range] : nil
        var response: Response
        if let known = request.headers[.ifNoneMatch], EntityTag.matches(etag, known) {
            // What was removed is not confirmed to those who keep a copy.
            if below.isEmpty { _ = try await dataset.block(root) }
            response = Response(status: .notModified)
        } else {
            // A missing top block gets an error status. A block missing below it aborts the body.
            let cid = resolution.terminal
            let content = Content(cid: cid, block: try await dataset.block(cid), dataset: dataset)
            switch query.format {
            case .raw: response = try raw(content.block, range)
            case .archive:
                response = try await archive(content, path: resolution.blocksOnTheWay, query)
            case .tar: response = try await tar(content)
            case .plain where !query.requiredTypes.isEmpty:
                response = try encoded(content, as: query.requiredTypes, range)
            case .plain:
                response = try await plain(content, at: below, query, range, for: request.method)
            }
        }
        response.headers[.eTag] = etag
        // What a token was needed for is not for everyone (RFC 9111, section 3.5).
        let whose = request.headers[.authorization] == nil ? "public" : "private"
        response.headers[.cacheControl] =
            query.source == nil ? "\(whose), max-age=29030400, immutable" : "no-store"
        response.headers[.vary] = "Accept"
        response.headers[.xContentTypeOptions] = "nosniff"
        let path = String(
            Substring((request.head.path ?? "").utf8.prefix { $0 != UInt8(ascii: "?") }))
        response.headers[.ipfsPath] = path
        response.headers[.ipfsRoots] = Self.roots(of: resolution)
        // A reference without a path also works under a proxy's prefix.
        response.headers[.contentLocation] = query.equivalentQuery.map {
            (ReverseProxy.isDetected(in: request.headers) ? "" : path) + "?" + $0
        }
        // What somebody has uploaded runs with no rights to what else is served here.
        response.headers[.contentSecurityPolicy] = "sandbox"
        response.headers[.contentDisposition] = Self.disposition(of: resolution.terminal, query)
        return response
    }

    /// Shards can hold blocks of other datasets. A 404 would make `verify` report them as missing.
    private func refuseShardAccess(by call: APICall, _ query: ContentQuery) async throws {
        let isShard = try await reader.confined(to: call.token).isShard(call.cid(), of: query.root)
        guard isShard || query.source != nil else { return }
        throw Problem(
            .forbidden,
            "a token that is restricted to datasets cannot list shards or read from one server; "
                + "verify without --sample and --from, or use a token without that restriction")
    }

    private static func isHTMLListing(
        _ cid: CID, in dataset: DatasetReader, _ query: ContentQuery
    ) async throws -> Bool {
        guard query.listing == .html, query.format == .plain, query.requiredTypes.isEmpty,
            cid.codec == .dagPB
        else { return false }
        return try UnixFSNode(requested: cid, block: await dataset.block(cid)).isDirectory
    }

    /// The relative links of a page need a URL that ends in a slash.
    private static func redirectToSlash(_ request: Request) -> Response? {
        let target = request.head.path ?? ""
        let path = target.prefix { $0 != "?" }
        let names = path.split(separator: "/")
        guard !path.hasSuffix("/"), let name = names.last else { return nil }
        // Only a relative reference works under a proxy's prefix, but aiohttp resolves one
        // incorrectly if the path has escapes.
        let isProxied = ReverseProxy.isDetected(in: request.headers)
        let location = isProxied ? "./\(name)" : "/" + names.joined(separator: "/")
        return Response(
            status: .movedPermanently,
            headers: [.location: "\(location)/\(target[path.endIndex...])", .vary: "Accept"])
    }

    private static func isOnlyIfCached(_ request: Request) -> Bool {
        (request.headers[.cacheControl] ?? "").lowercased().split { ", \t".contains($0) }.contains(
            "only-if-cached")
    }

    /// Omitted for very deep paths, because clients and proxies limit the size of headers.
    private static func roots(of resolution: PathResolver.Resolution) -> String? {
        resolution.roots.count <= 32
            ? resolution.roots.map(\.description).joined(separator: ",") : nil
    }

    /// How a browser is to treat the answer, and under which name.
    private static func disposition(of cid: CID, _ query: ContentQuery) -> String? {
        let ending: String? =
            switch query.format {
            case .plain: nil
            case .raw: ".bin"
            case .archive: ".car"
            case .tar: ".tar"
            }
        let name = query.fileName ?? ending.map { "\(cid)\($0)" }
        let isSaved = ending != nil || query.isDownload
        guard isSaved || name != nil else { return nil }
        return (isSaved ? "attachment" : "inline") + (name.map { "; filename=\"\($0)\"" } ?? "")
            + (query.encodedFileName.map { "; filename*=UTF-8''\($0)" } ?? "")
    }

    // MARK: Forms

    private func raw(_ block: ByteBuffer, _ range: String?) throws -> Response {
        let selection = try RangeSelection(range, byteCount: block.readableBytes)
        metrics.sent(selection.range.count)
        let bytes = block.getSlice(
            at: block.readerIndex + selection.range.lowerBound, length: selection.range.count)!
        return Response(
            status: selection.status,
            headers: selection.headers(type: "application/vnd.ipld.raw"),
            body: ResponseBody(byteBuffer: bytes))
    }

    private func encoded(_ content: Content, as types: [String], _ range: String?) throws
        -> Response
    {
        let names: [Codec: String] = [
            .dagCBOR: "application/vnd.ipld.dag-cbor", .dagJSON: "application/vnd.ipld.dag-json",
        ]
        guard let type = names[content.cid.codec], types.contains(type) else {
            throw Problem(
                .notAcceptable,
                "\(content.cid) is not \(types[0].prefix(60)), and blocks are not converted; use format=raw or car"
            )
        }
        var response = try raw(content.block, range)
        response.headers[.contentType] = type
        return response
    }

    private func archive(_ content: Content, path: [CID], _ query: ContentQuery) async throws
        -> Response
    {
        let type =
            "application/vnd.ipld.car; version=1; order=dfs; dups=\(query.listsDuplicates ? "y" : "n")"
        let body = try await content.download(reader: reader, metrics: metrics) { output in
            let blocks = BlockStream(
                path: path, root: content.cid, rootBlock: content.block, scope: query.scope,
                listsDuplicates: query.listsDuplicates, in: content.dataset)
            // The root is the end of the path, as in Kubo, so that the CAR can be imported.
            try await output.writeArchive(root: content.cid, from: blocks)
        }
        return Response(
            status: .ok, headers: [.contentType: type, .acceptRanges: "none"], body: body)
    }

    private func tar(_ content: Content) async throws -> Response {
        _ = try UnixFSNode(requested: content.cid, block: content.block)
        // The time of the pin keeps repeated downloads identical.
        let pinned = try await content.dataset.loadPinTime()
        let time = pinned.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) } ?? .now
        let body = try await content.download(reader: reader, metrics: metrics) { output in
            try await output.writeTar(
                content, named: Array(content.cid.description.utf8),
                mtime: UnixFSTime(seconds: time.seconds))
        }
        return Response(
            status: .ok, headers: [.contentType: "application/x-tar", .acceptRanges: "none"],
            body: body)
    }

    private func plain(
        _ content: Content, at path: [[UInt8]], _ query: ContentQuery, _ range: String?,
        for method: HTTPRequest.Method
    ) async throws -> Response {
        guard content.cid.codec == .raw || content.cid.codec == .dagPB else {
            return try raw(content.block, range)
        }
        let node = try UnixFSNode(requested: content.cid, block: content.block)
        if node.isFile {
            let type = FileType.named(query.fileName.map { Array($0.utf8) } ?? path.last ?? [])
            let selection = try RangeSelection(range, byteCount: node.fileByteCount)
            let body =
                method == .head
                ? ResponseBody(contentLength: selection.range.count) { try await $0.finish(nil) }
                : try await content.body(of: selection.range, reader: reader, metrics: metrics)
            return Response(
                status: selection.status, headers: selection.headers(type: type), body: body)
        }
        guard node.type == .symlink else {
            let listing = DirectoryListing(
                format: query.listing, path: path, owner: query.owner,
                depth: query.listing == .json ? query.listingDepth : 1)
            return directory(content, listing)
        }
        let target = content.block.withUnsafeReadableBytes {
            String(decoding: $0[node.payload], as: UTF8.self)
        }
        return .text(target, type: "inode/symlink")
    }

    private func directory(_ content: Content, _ listing: DirectoryListing) -> Response {
        let body = ContentWriter.body(reader: reader, metrics: metrics) { output in
            try await listing.write(content, to: output)
        }
        return Response(
            status: .ok, headers: [.contentType: listing.format.contentType], body: body)
    }
}

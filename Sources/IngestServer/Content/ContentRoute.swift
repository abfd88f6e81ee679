import ClusterCore
import HTTPTypes
import Hummingbird
import Importer
import IngestAPI
import Multiformats
import NIOCore
import Spill

/// `GET /ipfs/{cid}[/path]`: blocks, archives and the plain bytes of files, every block verified on
/// its way out.
struct ContentRoute: Sendable {
    private(set) var reader: BlockReader
    let scratch: any ScratchSpace
    let metrics: DaemonMetrics

    func respond(
        to request: Request, path: [[UInt8]], target: RequestTarget, context: APIContext
    ) async throws -> Response {
        let query = try ContentQuery(
            QueryString.parse(target.query), accept: request.headers[.accept])
        let root = try CID(String(decoding: path[0], as: UTF8.self))
        var route = self
        route.reader.source = query.source
        // Ends with the last byte sent: what is unpinned meanwhile stays readable for this read.
        route.reader.lease = reader.store.beginReading(of: root)
        let response = try await route.respond(to: request, root, path.dropFirst(), query)
        // A single block is written with the head of its answer.
        return query.format == .raw ? response : response.paced(on: context.channel.eventLoop)
    }

    private func respond(
        to request: Request, _ root: CID, _ below: ArraySlice<[UInt8]>, _ query: ContentQuery
    ) async throws -> Response {
        let resolution = try await resolve(root, Array(below))
        let etag = query.etag(of: resolution.terminal)
        // A part of something else than the client has is of no use to it.
        let isSame = request.headers[.ifRange].map { $0 == etag } ?? true
        let range = isSame ? request.headers[.range] : nil
        var response: Response
        if let known = request.headers[.ifNoneMatch], ContentQuery.matches(etag, known) {
            // What was removed is not confirmed to those who keep a copy.
            if below.isEmpty { _ = try await reader.block(root) }
            response = Response(status: .notModified)
        } else {
            switch query.format {
            case .raw:
                response = try await raw(resolution.terminal, range)
            case .archive:
                response = try await archive(resolution, query)
            case .plain:
                let name = query.fileName.map { Array($0.utf8) } ?? below.last ?? []
                response = try await plain(
                    resolution.terminal, type: FileType.named(name), range)
            }
        }
        response.headers[.eTag] = etag
        // What a token was needed for is not for everyone (RFC 9111, section 3.5).
        let whose = request.headers[.authorization] == nil ? "public" : "private"
        response.headers[.cacheControl] =
            query.source == nil ? "\(whose), max-age=29030400, immutable" : "no-store"
        response.headers[.vary] = "Accept"
        response.headers[.init("X-Content-Type-Options")!] = "nosniff"
        response.headers[.init("X-Ipfs-Path")!] = request.head.path.map {
            String($0.prefix { $0 != "?" })
        }
        response.headers[.init("X-Ipfs-Roots")!] = "\(resolution.terminal)"
        // What somebody has uploaded runs with no rights to what else is served here.
        response.headers[.init("Content-Security-Policy")!] = "sandbox"
        response.headers[.contentDisposition] = Self.disposition(of: resolution.terminal, query)
        return response
    }

    /// How a browser is to treat the answer, and under which name.
    private static func disposition(of cid: CID, _ query: ContentQuery) -> String? {
        let ending: String? =
            switch query.format {
            case .plain: nil
            case .raw: ".bin"
            case .archive: ".car"
            }
        let name = query.fileName ?? ending.map { "\(cid)\($0)" }
        let isSaved = ending != nil || query.isDownload
        guard isSaved || name != nil else { return nil }
        return (isSaved ? "attachment" : "inline") + (name.map { "; filename=\"\($0)\"" } ?? "")
            + (query.encodedFileName.map { "; filename*=UTF-8''\($0)" } ?? "")
    }

    private func resolve(_ root: CID, _ path: [[UInt8]]) async throws -> PathResolver.Resolution {
        var resolver = PathResolver(root: root, path: path)
        while true {
            switch try resolver.next() {
            case .needBlock(let cid):
                let block = try await reader.block(cid)
                try block.withUnsafeReadableBytes { try resolver.supply($0, for: cid) }
            case .resolved(let resolution):
                return resolution
            }
        }
    }

    // MARK: Forms

    private func raw(_ cid: CID, _ range: String?) async throws -> Response {
        let block = try await reader.block(cid)
        let selection = try RangeSelection(range, byteCount: block.readableBytes)
        metrics.sent(selection.range.count)
        let bytes = block.getSlice(
            at: block.readerIndex + selection.range.lowerBound, length: selection.range.count)!
        return Response(
            status: selection.status,
            headers: selection.headers(type: "application/vnd.ipld.raw"),
            body: ResponseBody(byteBuffer: bytes))
    }

    private func archive(
        _ resolution: PathResolver.Resolution, _ query: ContentQuery
    ) async throws -> Response {
        // A missing root is an answer of its own; what is missing below ends the stream.
        if !resolution.terminal.isIdentity { _ = try await reader.block(resolution.terminal) }
        let stream = ArchiveStream(
            blocksOnTheWay: resolution.blocksOnTheWay, terminal: resolution.terminal,
            scope: query.scope, listsDuplicates: query.listsDuplicates, reader: reader,
            scratch: scratch)
        let type =
            "application/vnd.ipld.car; version=1; order=dfs; dups=\(query.listsDuplicates ? "y" : "n")"
        return Response(
            status: .ok, headers: [.contentType: type, .acceptRanges: "none"],
            body: body(SendableStream(next: Handover(stream))))
    }

    private func plain(
        _ cid: CID, type: String, _ range: String?
    ) async throws -> Response {
        switch try await kind(of: cid) {
        case .directory: return try directory(cid)
        case .symlink(let target):
            return .text(String(decoding: target, as: UTF8.self), type: "inode/symlink")
        case .data:
            return try await raw(cid, range)
        case .file: break
        }
        var stream = try FileStream(root: cid, reader: reader)
        let byteCount = try await stream.open()
        let selection = try RangeSelection(range, byteCount: byteCount)
        stream.select(selection.range)
        return Response(
            status: selection.status,
            headers: selection.headers(type: type),
            body: body(
                SendableStream(next: Handover(stream)), byteCount: selection.range.count))
    }

    private enum ContentKind {
        case file, directory, data
        case symlink([UInt8])
    }

    private func kind(of cid: CID) async throws -> ContentKind {
        if cid.codec == .raw { return .file }
        guard cid.codec == .dagPB else { return .data }
        let block = try await reader.block(cid)
        let node = try block.withUnsafeReadableBytes { bytes in
            do {
                return try UnixFSNode(cid: cid, block: bytes)
            } catch {
                throw Problem(
                    .badRequest, "\(cid) is not UnixFS (\(error)); request it with format=raw")
            }
        }
        if node.isFile { return .file }
        guard node.type == .symlink else { return .directory }
        return .symlink(block.withUnsafeReadableBytes { Array($0[node.payload]) })
    }

    /// A directory's entries, one JSON object a line.
    private func directory(_ cid: CID) throws -> Response {
        let stream = try DirectoryStream(root: cid, reader: reader)
        return Response(
            status: .ok, headers: [.contentType: "application/x-ndjson"],
            body: body(SendableStream(next: Handover(stream))))
    }

    // MARK: Sending

    /// A body that is pulled from a stream. An error after it has begun cuts the connection, so that
    /// no reader takes a part for the whole.
    private func body(_ stream: SendableStream, byteCount: Int? = nil) -> ResponseBody {
        ResponseBody(contentLength: byteCount) { [metrics] writer in
            do {
                while let piece = try await stream.next.stream.next() {
                    metrics.sent(piece.readableBytes)
                    try await writer.write(piece)
                }
            } catch {
                if case BlockReadError.corrupt = error { metrics.foundCorruptBlock() }
                throw error
            }
            try await writer.finish(nil)
        }
    }
}

/// Something read piece by piece.
protocol ByteStream {
    mutating func next() async throws -> ByteBuffer?
}

extension FileStream: ByteStream {}
extension ArchiveStream: ByteStream {}

/// Carries a stream from the handler that opened it to the writer that sends it.
struct SendableStream: Sendable {
    let next: Handover
}

/// `@unchecked Sendable`: the handler makes it and has returned before the writer uses it.
final class Handover: @unchecked Sendable {
    var stream: any ByteStream

    init(_ stream: any ByteStream) {
        self.stream = stream
    }
}

import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardStorage
import UploadService

extension HTTPField.Name {
    static let baseRoot = HTTPField.Name("Base-Root")!
    static let baseComplete = HTTPField.Name("Base-Complete")!
}

/// Tells a client which blocks it can omit from the upload of a new version.
struct BaseRoutes: Sendable {
    let maker: UploadMaker

    var routes: [Route] {
        [
            Route(
                .get, "/bases/{base}", scopes: [.read, .ingest], availability: .whenReady,
                traits: .filtersByToken
            ) {
                call in
                try .json(
                    await maker.bases.describe(Self.name(call), token: call.token))
            },
            Route(
                .get, "/bases/{base}/blocks", scopes: [.read, .ingest], availability: .whenReady,
                traits: .filtersByToken
            ) {
                try await blocks($0)
            },
            Route(
                .post, "/bases/{base}/lookup", scopes: [.read, .ingest], freshness: .current,
                traits: .filtersByToken
            ) {
                call in
                let name = try Self.name(call)
                return try await call.withBody { try await lookUp($0, in: name, for: call.token) }
            },
        ]
    }

    private func blocks(_ call: APICall) async throws -> Response {
        let (base, keys) = try await maker.bases.list(Self.name(call), token: call.token)
        let workers = maker.peer.storage.workers
        let headers: HTTPFields = [
            .contentType: "application/octet-stream", .cacheControl: "no-store",
            .baseRoot: base.root, .baseComplete: base.complete ? "?1" : "?0",
        ]
        let byteCount = try await workers.run { try keys.byteCount() }
        let body = ResponseBody(contentLength: byteCount) { writer in
            for number in 0..<keys.batchCount {
                try await writer.write(workers.run { try keys.batch(number) })
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: headers, body: body)
            .paced(on: call.context.channel)
    }

    private func lookUp(_ body: [UInt8], in name: BaseName, for token: TokenRecord?) async throws
        -> Response
    {
        guard body.count % 32 == 0, body.count / 32 <= BaseDocument.lookupLimit else {
            throw Problem(
                .badParameter,
                "the body has \(body.count) bytes; send at most \(BaseDocument.lookupLimit) block "
                    + "keys of 32 bytes each")
        }
        // An index is keyed by multihash alone, and the key of such a CID is its digest.
        let cids = body.withUnsafeBytes { bytes in
            stride(from: 0, to: bytes.count, by: 32).map { start in
                CID(
                    version: .v1, codec: .raw, hashFunction: .sha2_256,
                    digest: UnsafeRawBufferPointer(rebasing: bytes[start..<start + 32]))
            }
        }
        let found = try await maker.bases.open(name, token: token).contains(cids)
        return Response(
            status: .ok,
            headers: [.contentType: "application/octet-stream", .cacheControl: "no-store"],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: found.map { $0 ? 1 : 0 })))
    }

    private static func name(_ call: APICall) throws -> BaseName {
        let query = try call.query()
        let owner = query.first { $0.name == "owner" && $0.value != "" }?.value
        switch query.first(where: { $0.name == "own" }).map({ $0.value ?? "true" }) {
        case nil, "false":
            guard let upload = query.first(where: { $0.name == "upload" })?.value else {
                return .reference(call.argument, owner: owner)
            }
            return .ofArchive(call.argument, owner: owner, continuing: try UploadsRoute.id(upload))
        case "true" where owner == nil: return .ownDataset(call.argument)
        default: throw Problem(.badParameter, "own must be true or false, and excludes owner")
        }
    }
}

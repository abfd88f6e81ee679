import HTTPTypes
import Hummingbird
import IngestAPI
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
        ]
    }

    private func blocks(_ call: APICall) async throws -> Response {
        let base = try await maker.bases.open(Self.name(call), token: call.token)
        let (keys, workers) = (base.keys, maker.peer.storage.workers)
        let headers: HTTPFields = [
            .contentType: "application/octet-stream", .cacheControl: "no-store",
            .baseRoot: base.root, .baseComplete: base.isComplete ? "?1" : "?0",
        ]
        let byteCount = try await workers.run { try keys.byteCount() }
        let body = ResponseBody(contentLength: byteCount) { writer in
            for number in 0..<keys.batchCount {
                try await writer.write(workers.run { try keys.batch(number) })
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: headers, body: body)
            .paced(on: call.context.channel.eventLoop)
    }

    private static func name(_ call: APICall) throws -> BaseName {
        let query = try call.query()
        let owner = query.first { $0.name == "owner" && $0.value != "" }?.value
        switch query.first(where: { $0.name == "own" }).map({ $0.value ?? "true" }) {
        case nil, "false": return .reference(call.argument, owner: owner)
        case "true" where owner == nil: return .ownDataset(call.argument)
        default: throw Problem(.badParameter, "own must be true or false, and excludes owner")
        }
    }
}

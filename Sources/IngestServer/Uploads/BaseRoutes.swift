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
            Route(.get, "/bases/{base}", scopes: [.read, .ingest], availability: .whenReady) {
                call in
                try .json(
                    await maker.bases.describe(
                        call.argument, owner: Self.owner(call), token: call.token))
            },
            Route(.get, "/bases/{base}/blocks", scopes: [.read, .ingest], availability: .whenReady)
            {
                try await blocks($0)
            },
        ]
    }

    private func blocks(_ call: APICall) async throws -> Response {
        let base = try await maker.bases.open(
            call.argument, owner: Self.owner(call), token: call.token)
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

    private static func owner(_ call: APICall) throws -> String? {
        try call.query().first { $0.name == "owner" && $0.value != "" }?.value
    }
}

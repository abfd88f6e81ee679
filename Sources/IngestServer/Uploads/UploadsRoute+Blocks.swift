import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import UploadService

/// `/uploads/{id}/blocks`: the sealed shards that an upload leaves to its successor.
extension UploadsRoute {
    /// `GET`: what an upload that continues this one need not send.
    func sealedBlocks(_ call: APICall) async throws -> Response {
        let id = try Self.id(call.argument)
        try await checkControl(of: id, by: call.token)
        let shards = try await maker.shards(ofPredecessor: id, owner: call.token?.owner)
        let isByShard =
            try call.query().contains(QueryItem(name: "by-shard", value: "true"))
        let body = ResponseBody { [maker] writer in
            if isByShard {
                try await maker.listBlocksByShard(in: shards) { try await writer.write($0) }
            } else {
                try await maker.listBlocks(in: shards) { try await writer.write($0) }
            }
            try await writer.finish(nil)
        }
        let headers: HTTPFields = [
            .contentType: isByShard ? ShardListing.contentType : "application/octet-stream",
            .cacheControl: "no-store", .uploadOfflineBytes: "\(shards.offlineByteCount)",
        ]
        return Response(status: .ok, headers: headers, body: body).paced(on: call.context.channel)
    }

    /// `POST`: releases the shards whose keys are in the body.
    func releaseShards(_ call: APICall) async throws -> Response {
        let id = try Self.id(call.argument)
        try await checkControl(of: id, by: call.token)
        let bytes = try await call.body()
        guard bytes.count % 32 == 0, (1...ShardListing.releaseLimit).contains(bytes.count / 32)
        else {
            throw Problem(
                .badRequest,
                "the body must have 1 to \(ShardListing.releaseLimit) shard keys of 32 bytes each")
        }
        let keys = stride(from: 0, to: bytes.count, by: 32).map { start in
            bytes[start..<start + 32].withUnsafeBytes { Key32(bytes: $0) }
        }
        try await maker.releaseShards(Set(keys), of: id)
        return Response(status: .noContent)
    }
}

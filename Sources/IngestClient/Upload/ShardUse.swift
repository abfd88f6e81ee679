import AsyncHTTPClient
import IngestAPI
import Multiformats

/// How much of a sealed shard the source of its upload still needs.
struct ShardUse: Equatable {
    let key: Key32
    var neededByteCount = 0
    var unusedByteCount = 0

    /// The shards to release so that an upload can store its missing bytes in a full cluster.
    ///
    /// The needed blocks of a released shard are sent again, so partly needed shards are released
    /// only if they free enough, beginning with the least needed.
    static func toRelease(_ shards: [ShardUse], missingByteCount: Int) -> [ShardUse] {
        let unused = shards.filter { $0.neededByteCount == 0 }
        let partial = shards.filter { $0.neededByteCount > 0 && $0.unusedByteCount > 0 }
        var freed = unused.reduce(0) { $0 + $1.unusedByteCount }
        // The refusal has left some space free, and the rest needs some for its index and reservations.
        guard partial.reduce(freed, { $0 + $1.unusedByteCount }) >= missingByteCount / 2 else {
            return unused
        }
        var released = unused
        for shard in partial.sorted(by: { $0.neededShare < $1.neededShare })
        where freed / 2 < missingByteCount {
            released.append(shard)
            freed += shard.unusedByteCount
        }
        return released
    }

    private var neededShare: Double {
        Double(neededByteCount) / Double(neededByteCount + unusedByteCount)
    }
}

extension ServiceClient {
    func shardUses(of upload: String, needing needed: BaseBlocks) async throws -> [ShardUse] {
        let path = APIPath.upload(escaped(upload)) + "/blocks"
        let response = try await execute(request(.GET, path, Self.items(["by-shard": "true"])))
        guard response.headers.first(name: "Content-Type") == ShardListing.contentType else {
            throw ClientError.notUnderstood(
                address: address, what: "the list of an upload's shards")
        }
        var shards: [ShardUse] = []
        var unread: ArraySlice<UInt8> = []
        var stream = ContentStream(response.body, self)
        while let piece = try await stream.next() {
            unread = ArraySlice(Array(unread) + piece.withBytes { Array($0) })
            while unread.count >= ShardListing.recordByteCount {
                let (key, byteCount) = ShardListing.decode(
                    unread.prefix(ShardListing.recordByteCount))
                unread = unread.dropFirst(ShardListing.recordByteCount)
                if byteCount == 0 || shards.isEmpty {
                    shards.append(ShardUse(key: key))
                } else if try needed.contains(key: key) {
                    shards[shards.count - 1].neededByteCount += byteCount
                } else {
                    shards[shards.count - 1].unusedByteCount += byteCount
                }
            }
        }
        guard unread.isEmpty else {
            throw ClientError.notUnderstood(address: address, what: "a truncated block list")
        }
        return shards
    }

    func release(_ shards: [ShardUse], of upload: String) async throws {
        for start in stride(from: 0, to: shards.count, by: ShardListing.releaseLimit) {
            var request = request(.POST, APIPath.upload(escaped(upload)) + "/blocks")
            request.body = .bytes(
                shards[start...].prefix(ShardListing.releaseLimit).flatMap(\.key.bytes))
            _ = try await call(request)
        }
    }
}

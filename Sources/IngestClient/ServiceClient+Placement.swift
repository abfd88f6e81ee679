import AsyncHTTPClient
import IngestAPI
import Multiformats
import NIOCore

/// Where the files of a root are stored, and which of them cannot be read.
extension ServiceClient {
    /// Where the shards of a root are listed.
    package struct ShardSource {
        fileprivate let path: String
        fileprivate var query: [QueryItem] = []
    }

    /// That of a CID or a reference. The owners of one root may each have their own shards.
    package func shardSource(of reference: String, owner: String?) async throws -> ShardSource {
        let root = try await resolveRoot(reference, owner: owner).description
        // Shared shards are described by the root, whose policy combines those of all their users.
        let shared = ShardSource(path: APIPath.shardTable(of: root))
        guard root != reference else { return shared }
        let own = ShardSource(
            path: APIPath.shardTable(of: escaped(reference)), query: Self.items(["owner": owner]))
        let layout = try await shardTable(own, numbers: 0...0).clusterDAG
        return try await shardTable(shared, numbers: 0...0).clusterDAG == layout ? shared : own
    }

    /// - Parameter numbers: `nil` for all.
    package func shardTable(_ source: ShardSource, numbers: ClosedRange<Int>? = nil) async throws
        -> ShardTable
    {
        let range = Self.items([
            "from": numbers?.lowerBound.description, "limit": numbers?.count.description,
        ])
        return try await get(source.path, source.query + range)
    }

    /// Reads a shard table of any length in bounded memory.
    package func forEachPage(of source: ShardSource, _ body: (ShardTable) throws -> Void)
        async throws
    {
        let pageLength = 1000
        var (first, layout): (Int, String?) = (0, nil)
        while true {
            let page = try await shardTable(source, numbers: first...(first + pageLength - 1))
            guard layout ?? page.clusterDAG == page.clusterDAG else { throw ShardsChanged() }
            try body(page)
            (first, layout) = (first + page.shards.count, page.clusterDAG)
            guard !page.shards.isEmpty, first < page.shardCount ?? 0 else { return }
        }
    }

    package func shardTable(ofDraft draft: String, of dataset: DatasetAddress) async throws
        -> ShardTable
    {
        try await get(APIPath.draftShards, Self.items(draft, of: dataset))
    }

    /// The shards of a root with the given numbers.
    package func shardTable(_ root: CID, numbers: ClosedRange<Int>) async throws -> ShardTable {
        try await shardTable(
            ShardSource(path: APIPath.shardTable(of: root.description)), numbers: numbers)
    }

    package func placement(in root: CID, path: [[UInt8]]) async throws -> FilePlacement {
        try await get(Self.target("placement", root, path))
    }

    /// Streams the unreadable files below a path. A truncated response is an error.
    ///
    /// - Parameter peers: IDs of peers to treat as failed.
    package func forEachUnavailableFile(
        in root: CID, path: [[UInt8]], without peers: [String], onlyLost: Bool = false,
        _ body: (UnavailableFile) throws -> Void
    ) async throws {
        try await forEachUnavailableFile(
            at: Self.target("unavailable", root, path), without: peers, onlyLost: onlyLost, body)
    }

    /// Streams the unreadable files that a draft has written.
    package func forEachUnavailableFile(
        inDraft draft: String, of dataset: DatasetAddress, without peers: [String],
        onlyLost: Bool = false,
        _ body: (UnavailableFile) throws -> Void
    ) async throws {
        let query = QueryString.encode(Self.items(draft, of: dataset))
        try await forEachUnavailableFile(
            at: "/drafts/unavailable?" + query, without: peers, onlyLost: onlyLost, body)
    }

    private func forEachUnavailableFile(
        at target: String, without peers: [String], onlyLost: Bool,
        _ body: (UnavailableFile) throws -> Void
    ) async throws {
        let failed = peers.isEmpty ? "" : "&without=" + escaped(peers.joined(separator: ","))
        let response = try await execute(
            request(.GET, target + failed + (onlyLost ? "&lost=true" : "")))
        var pieces = response.body.makeAsyncIterator()
        var partial: [UInt8] = []
        while true {
            let piece: ByteBuffer?
            do {
                piece = try await pieces.next()
            } catch {
                throw translated(error)
            }
            guard let piece else { break }
            partial += piece.readableBytesView
            var lines = partial.split(
                separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            partial = Array(lines.removeLast())
            for line in lines where !line.isEmpty { try body(try unavailableFile(in: Array(line))) }
        }
        if !partial.isEmpty { try body(try unavailableFile(in: partial)) }
    }

    /// An error after the start of the response arrives as its last line.
    private func unavailableFile(in line: [UInt8]) throws -> UnavailableFile {
        do {
            return try decoded(line)
        } catch {
            guard let failure = try? JSONBody.decode(ErrorDocument.self, from: line) else {
                throw error
            }
            throw ClientError.refused(failure)
        }
    }

    private static func target(_ resource: String, _ root: CID, _ path: [[UInt8]]) -> String {
        let names = path.map { escaped($0) }.joined(separator: "/")
        return "\(APIPath.pin(of: root.description))/\(resource)?path=\(names)"
    }
}

private struct ShardsChanged: Error, CustomStringConvertible {
    let description =
        "a compaction or a new version replaced the shards while they were listed; run the command again"
}

import AsyncHTTPClient
import IngestAPI
import Multiformats
import NIOCore

/// Where the files of a root are stored, and which of them cannot be read.
extension ServiceClient {
    /// The shards of a CID or a reference. The owners of one root may each have their own.
    package func shardTable(usedBy reference: String, owner: String?) async throws -> ShardTable {
        let root = try await resolveRoot(reference, owner: owner).description
        // Shared shards are described by the root, whose policy combines those of all their users.
        let shared = try await shardTable(root)
        guard root != reference else { return shared }
        let (path, query) = (
            APIPath.shardTable(of: escaped(reference)), Self.items(["owner": owner])
        )
        do {
            let own: ShardTable = try await get(path, query + Self.items(["limit": "1"]))
            return own.clusterDAG == shared.clusterDAG ? shared : try await get(path, query)
        } catch ClientError.refused(let document) where document.status == 400 {
            // An older daemon accepts only CIDs here.
            return shared
        }
    }

    package func shardTable(ofDraft draft: String, of dataset: DatasetAddress) async throws
        -> ShardTable
    {
        try await requiringSupport {
            try await get(APIPath.draftShards, Self.items(draft, of: dataset))
        }
    }

    /// The shards of a root with the given numbers.
    package func shardTable(_ root: CID, numbers: ClosedRange<Int>) async throws -> ShardTable {
        try await get(
            APIPath.shardTable(of: root.description),
            [
                QueryItem(name: "from", value: "\(numbers.lowerBound)"),
                QueryItem(name: "limit", value: "\(numbers.count)"),
            ])
    }

    package func placement(in root: CID, path: [[UInt8]]) async throws -> FilePlacement {
        try await requiringSupport { try await get(Self.target("placement", root, path)) }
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
        let response = try await requiringSupport {
            try await execute(request(.GET, target + failed + (onlyLost ? "&lost=true" : "")))
        }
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

    /// An older daemon takes these paths for a pin request with the wrong method.
    private func requiringSupport<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch ClientError.refused(let document) where document.status == 405 {
            throw ClientError.refused(
                ErrorDocument(
                    .upgradeRequired,
                    "the daemon at \(address) is too old to locate files; upgrade it"))
        } catch ClientError.refused(let document)
            where document.message.contains("parameter 'lost'")
        {
            throw ClientError.refused(
                ErrorDocument(
                    .upgradeRequired,
                    "the daemon at \(address) is too old to tell which files are lost; upgrade it"))
        }
    }

    private static func target(_ resource: String, _ root: CID, _ path: [[UInt8]]) -> String {
        let names = path.map { escaped($0) }.joined(separator: "/")
        return "\(APIPath.pin(of: root.description))/\(resource)?path=\(names)"
    }
}

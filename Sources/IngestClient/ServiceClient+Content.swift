import AsyncHTTPClient
import IngestAPI
import Multiformats
import NIOCore

/// The body of an answer, piece by piece as it arrives.
package struct ContentStream {
    private var iterator: HTTPClientResponse.Body.AsyncIterator
    private let client: ServiceClient

    init(_ body: HTTPClientResponse.Body, _ client: ServiceClient) {
        iterator = body.makeAsyncIterator()
        self.client = client
    }

    /// The next piece; `nil` at the end. A connection that was cut is an error, not an end.
    package mutating func next() async throws -> TransferBuffer? {
        do {
            return try await iterator.next().map(TransferBuffer.init)
        } catch {
            throw client.translated(error)
        }
    }
}

extension ServiceClient {
    /// Blocks longer than this are no blocks of ours.
    /// The largest block, and the header of its envelope in a compressed shard.
    private static let blockByteCountLimit = (2 << 20) + 256

    /// The bytes of a block as the service sends them; nothing has been verified.
    ///
    /// - Parameters:
    ///   - dataset: The root whose index locates the block, which saves a search.
    ///   - peer: The ID of the peer whose copies are read; `nil` when any will do.
    ///   - prefixByteCount: Requests only this many leading bytes. A proxy may return all of them.
    package func loadBlock(
        _ cid: CID, in dataset: CID? = nil, from peer: String? = nil, scope: ShardScope = .all,
        prefixByteCount: Int? = nil
    ) async throws -> [UInt8] {
        var query = [QueryItem(name: "format", value: "raw")]
        if let dataset { query.append(QueryItem(name: "root", value: "\(dataset)")) }
        if let peer { query.append(QueryItem(name: "from", value: peer)) }
        query += scope.queryItems
        var request = request(.GET, APIPath.content(of: cid.description), query)
        if let prefixByteCount {
            request.headers.add(name: "Range", value: "bytes=0-\(prefixByteCount - 1)")
        }
        let response = try await execute(request)
        do {
            var body = try await response.body.collect(upTo: Self.blockByteCountLimit)
            return body.readBytes(length: body.readableBytes) ?? []
        } catch {
            throw translated(error)
        }
    }

    /// Opens a CAR of everything below what a path names, the directories on the way included, in
    /// depth-first order; nothing has been verified.
    ///
    /// - Parameter listsDuplicates: Whether a block that occurs again comes again.
    package func openArchive(
        _ root: CID, path: [[UInt8]], listsDuplicates: Bool, in dataset: CID? = nil,
        scope: ShardScope = .all
    ) async throws -> ContentStream {
        let request = archiveRequest(
            root, path: path, listsDuplicates: listsDuplicates, in: dataset, scope.queryItems)
        return ContentStream(try await execute(request).body, self)
    }

    /// - Parameter filter: Further parameters, which restrict the blocks or their sources.
    func archiveRequest(
        _ root: CID, path: [[UInt8]] = [], listsDuplicates: Bool, in dataset: CID?,
        _ filter: [QueryItem]
    ) -> HTTPClientRequest {
        let target = ([APIPath.content(of: root.description)] + path.map(escaped))
            .joined(separator: "/")
        var query = [
            QueryItem(name: "format", value: "car"),
            QueryItem(name: "car-dups", value: listsDuplicates ? "y" : "n"),
        ]
        if let dataset { query.append(QueryItem(name: "root", value: "\(dataset)")) }
        return request(.GET, target, query + filter)
    }
}

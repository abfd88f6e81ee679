import HTTPTypes
import Hummingbird
import Importer
import IngestAPI
import Multiformats
import NIOCore
import Pinset
import ShardReading

/// Lists directories in pages, with the type and size of each entry, for file browsers.
struct EntryRoutes: Sendable {
    private static let pageLimit = 200
    private static let concurrentReads = 8

    let reader: BlockReader

    var routes: [Route] {
        [
            Route(
                .get, "/entries/{root}/{path*}", scopes: [.read], freshness: .onMiss,
                traits: .filtersByToken
            ) {
                try .json(await page($0))
            }
        ]
    }

    private func page(_ call: APICall) async throws -> DirectoryPage {
        var (offset, limit) = (0, Self.pageLimit)
        for item in try call.query() {
            try item.require(oneOf: ["offset", "limit", "owner"])
            if item.name == "offset" { offset = try item.number(in: 0...Int.max) }
            if item.name == "limit" { limit = try item.number(in: 1...Self.pageLimit) }
        }
        let root = try call.cid()
        let dataset = try await reader.confined(to: call.token).open(root)
        let cid = try await dataset.resolve(call.subpath, below: root).terminal
        var page = DirectoryPage(
            node: Self.describe(cid, name: [], block: try await dataset.block(cid)))
        guard page.node.type == .directory else { return page }
        let links = try await Self.links(of: cid, in: dataset, skipping: offset, limit: limit + 1)
        page.isTruncated = links.count > limit
        page.entries = try await Self.describe(Array(links.prefix(limit)), in: dataset)
        return page
    }

    private static func links(
        of directory: CID, in dataset: DatasetReader, skipping offset: Int, limit: Int
    ) async throws -> [Importer.DirectoryEntry] {
        var walk = DirectoryWalk(root: directory)
        var links: [Importer.DirectoryEntry] = []
        var skipped = 0
        while links.count < limit {
            switch try walk.next() {
            case .needBlock(let cid):
                let block = try await dataset.block(cid)
                try block.withUnsafeReadableBytes { try walk.supply($0, for: cid) }
            case .entry where skipped < offset: skipped += 1
            case .entry(let link): links.append(link)
            case .done: return links
            }
        }
        return links
    }

    static func describe(
        _ links: [Importer.DirectoryEntry], in dataset: DatasetReader
    ) async throws -> [DirectoryPage.Entry] {
        try await withThrowingTaskGroup(of: (Int, DirectoryPage.Entry).self) { group in
            var entries: [(Int, DirectoryPage.Entry)] = []
            for (position, link) in links.enumerated() {
                if position >= concurrentReads, let entry = try await group.next() {
                    entries.append(entry)
                }
                group.addTask {
                    let entry = try await describe(link, in: dataset)
                    return (position, entry)
                }
            }
            for try await entry in group { entries.append(entry) }
            return entries.sorted { $0.0 < $1.0 }.map { $0.1 }
        }
    }

    /// An unreadable entry is listed with its error, so that it does not hide its siblings.
    private static func describe(
        _ link: Importer.DirectoryEntry, in dataset: DatasetReader
    ) async throws -> DirectoryPage.Entry {
        var entry = DirectoryPage.Entry(
            name: link.name, cid: link.cid.description, size: link.tsize)
        if link.cid.codec == .raw { entry.type = .file }
        guard link.cid.codec == .dagPB else { return entry }
        do {
            return describe(link.cid, name: link.name, block: try await dataset.block(link.cid))
        } catch {
            try Task.checkCancellation()
            entry.error = Problem(error).message
            return entry
        }
    }

    private static func describe(_ cid: CID, name: [UInt8], block: ByteBuffer)
        -> DirectoryPage.Entry
    {
        var entry = DirectoryPage.Entry(
            name: name, cid: cid.description, size: UInt64(block.readableBytes))
        // A CAR can hold blocks that are not UnixFS. Their type stays unknown.
        guard let node = block.withUnsafeReadableBytes({ try? UnixFSNode(cid: cid, block: $0) })
        else { return entry }
        if node.isFile {
            (entry.type, entry.size) = (.file, UInt64(clamping: node.fileByteCount))
        } else {
            entry.type = node.isDirectory ? .directory : .symlink
            for link in node.links { entry.size &+= link.tsize }
        }
        return entry
    }
}

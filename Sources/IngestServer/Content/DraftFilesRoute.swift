import DatasetEditing
import Hummingbird
import Importer
import IngestAPI
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardReading

/// Lists the files that a draft has written and that are, or would be, unreadable.
struct DraftFilesRoute: Sendable {
    /// Reads the nodes of runs, and fails for one that the outage would lose.
    private struct RunBlocks: BlockSource {
        struct Lost: Error { let root: Outage.UnavailablePath }

        let losses: Outage.Losses
        let content: DatasetReader

        func block(_ cid: CID) async throws -> [UInt8] {
            if let root = try await losses.unavailableRoot(needing: cid) { throw Lost(root: root) }
            return try await content.block(cid).withUnsafeReadableBytes { Array($0) }
        }
    }

    let catalog: CatalogRoutes

    var route: Route { catalog.route(.get, "/drafts/unavailable", [.read], respond) }

    private var reader: BlockReader { catalog.resolver.reader }

    private func respond(_ call: APICall) async throws -> Response {
        let query = try call.query()
        try UnavailableFiles.check(query, accepting: ["name", "owner", "draft", "without", "lost"])
        let parameters = try DraftParameters(
            parsing: query.filter { $0.name != "without" && $0.name != "lost" }, for: .changes)
        let dataset = try await catalog.dataset(named: parameters.name ?? "", for: call)
        let draft = try await catalog.draft(named: parameters.draft, of: dataset)
        let without = try await UnavailableFiles.failedPeers(in: call, catalog.driver)
        return try UnavailableFiles.response(to: call) { report in
            let outage = try await Outage(reader, without: without)
            if let losses = try await outage.losses(in: draft.writes) {
                try await list(draft, losses, report)
            }
            try await checkIsStillStored(draft)
        }
    }

    /// A write whose list of paths is unreadable appears as the root directory.
    private func list(_ draft: Draft, _ losses: Outage.Losses, _ report: Outage.Report)
        async throws
    {
        let layers = draft.writes.flatMap(\.layers)
        let content = try await reader.open(draft.writes[0].run) { $0.indexedLayers(layers) }
        // The daemon's cache could still hold nodes that are lost.
        let cache = TreeCache(
            scratch: catalog.maker.peer.storage.scratch,
            byteLimit: MemoryBudget.current.scaled(4 << 20))
        let tree = TreeReader(RunBlocks(losses: losses, content: content), cache: cache)
        var (runs, lostRoot) = ([CID](), Outage.UnavailablePath?.none)
        for write in draft.writes {
            do {
                var cursor = tree.cursor(inRun: write.run)
                while try await cursor.next() != nil { try Task.checkCancellation() }
                runs.append(write.run)
            } catch let lost as RunBlocks.Lost {
                lostRoot = lostRoot ?? lost.root
            }
        }
        let walk = losses.walk(reporting: report)
        var changes = tree.changes(inRuns: runs)
        while let change = try await changes.next() {
            guard case .put(let entry) = change.action else { continue }
            try await walk(entry.cid, TreePath(change.path.components))
        }
        if let lostRoot { try await report.path(lostRoot) }
    }

    /// A merge or a commit releases layers, whose blocks then appear to be lost.
    private func checkIsStillStored(_ draft: Draft) async throws {
        let layers = draft.writes.flatMap(\.layers)
        guard try await catalog.driver.read({ $0.indexedLayers(layers).count }) < layers.count
        else {
            return
        }
        throw Problem(
            .conflict,
            "the draft '\(draft.id.name)' was merged, committed or discarded while it was checked; retry"
        )
    }
}

import FileImport
import ImportPipeline
import Importer
import Multiformats

/// A DAG of another service, of which only the missing blocks are downloaded.
///
/// `@unchecked Sendable`: the attempts of one upload use it, one after another.
final class RemoteDAG: UploadSource, @unchecked Sendable {
    private let root: CID
    private let client: ServiceClient
    /// The blocks that the comparison with the base has downloaded.
    private var nodes: [CID: [UInt8]] = [:]

    init(_ root: CID, from client: ServiceClient) {
        self.root = root
        self.client = client
    }

    var kind: UploadSituation.Source { .mirror }

    func locations() -> [String] { ["mirror", "\(root)"] }

    func blocks(of base: (root: CID, isComplete: Bool), in context: UploadContext) async throws
        -> BaseBlocks?
    {
        guard base.isComplete else { return try await context.baseBlocks(base.root) }
        var comparison = BaseComparison(from: client, to: context)
        let blocks = try await comparison.blocks(of: base.root, in: root)
        // The comparison has looked up every block that the walk meets.
        blocks?.isExhaustive = true
        nodes = comparison.nodes
        return blocks
    }

    func plan(through filter: BlockFilter, in context: UploadContext) async throws -> VersionPlan {
        let source = try DAGDownloader(client, in: root, meter: ProgressMeter())
        var walk = DAGWalk(
            terminal: root, scope: .all, listsDuplicates: false, scratch: context.workshop.scratch,
            seed: .random(in: 0 ... .max))
        // If every block is needed, one response provides them in the order of the walk.
        if filter.base.isNone, filter.inherited == nil {
            try await download(context) {
                try await source.openArchive(root, listsDuplicates: false)
            }
        }
        while true {
            try Task.checkCancellation()
            switch try walk.next() {
            case .done: return try await filter.finish(SourceContent(roots: [root]))
            case .section(let cid, let mustSupply) where try filter.hasSubtree(cid):
                if mustSupply { walk.skipLinks() }
            case .section(let cid, mustSupply: false) where try filter.base.contains(cid): break
            case .section(let cid, let mustSupply):
                let block = try await download(context) {
                    if let node = nodes[cid] { return node }
                    return try await source.block(cid) { try upcoming(in: walk, filter) }
                }
                if mustSupply { try block.withUnsafeBytes { try walk.supply($0, for: cid) } }
                try await filter.put(cid, copying: block)
            case .needBlock(let cid):
                let block = try await download(context) { try await source.request(cid) }
                try block.withUnsafeBytes { try walk.supply($0, for: cid) }
            }
        }
    }

    private func upcoming(in walk: DAGWalk, _ filter: BlockFilter) throws -> [CID] {
        try walk.lookahead(4 * BlockPrefetch.windowCount).filter {
            try nodes[$0] == nil && !filter.base.contains($0) && !filter.hasSubtree($0)
        }
    }

    private func download<Value>(_ context: UploadContext, _ request: () async throws -> Value)
        async throws -> Value
    {
        var retries = context.retries
        do {
            // The source reports a corrupt block as an internal error.
            return try await retries.run(retrying: { $0.errorCode != .internalError }, request)
        } catch let cause as ClientError {
            throw MirrorSourceError(cause: cause)
        }
    }
}

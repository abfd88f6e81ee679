import ClusterCore
import DatasetEditing
import Multiformats
import PeerRuntime
import Pinset
import ShardReading

/// Replaces adjacent writes with one that has only their live changes and files.
struct DraftMergeJob {
    private static let fileBatchCount = 256

    private let merge: DraftMerge
    private let reader: DraftReader

    init(_ merge: DraftMerge, reader: DraftReader) {
        self.merge = merge
        self.reader = reader
    }

    /// - Returns: `false` if a commit, a discard or another merge has taken one of the writes.
    @discardableResult
    func run() async throws -> Bool {
        let plan = CommitMachine.Plan(
            upload: .random(), options: merge.options(coordinator: reader.peer.id))
        let layer = LayerBuilder(plan, peer: reader.peer, reader: reader.blocks)
        return try await RewriteDriver.run(in: reader.peer) { driver in
            try await layer.open()
            driver.adopt(layer.writer)
            let run = try await writeRun(to: layer)
            if let discard = merge.discard(ifEmpty: run.changeCount) {
                return try await driver.complete([], with: discard)
            }
            let sealed = try await layer.seal(root: run.root)
            let commit = DraftCommit(
                upload: sealed.upload, run: run.root, shardCount: sealed.shardCount,
                changeCount: run.changeCount, byteCount: run.fileByteCount)
            try await driver.complete(
                [sealed.upload], with: .catalog(.mergeDraft(merge.draft, commit)))
        }
    }

    private func writeRun(to layer: LayerBuilder) async throws -> RunSummary {
        let runs = merge.writes.map(\.run)
        let content = try await layer.heldReader(root: runs[0])
        let linksFiles = !DraftAddress.isTable(merge.draft.name)
        var changes = reader.tree(content).changes(inRuns: runs)
        var run = RunWriter(linksFiles: linksFiles)
        var files: [CID] = []
        func takeFiles() async throws {
            try Task.checkCancellation()
            try await layer.take(
                files, from: content, copyingShardsUpTo: merge.copiedShardByteCount)
            files = []
        }
        while let change = try await changes.next() {
            if merge.dropsRemovals, change.isRemoval { continue }
            try await run.append(change) { try await layer.append($0, $1) }
            if linksFiles, case .put(let entry) = change.action { files.append(entry.cid) }
            if files.count == Self.fileBatchCount { try await takeFiles() }
        }
        try await takeFiles()
        return try await run.finish { try await layer.append($0, $1) }
    }
}

extension PathChange {
    var isRemoval: Bool {
        switch action {
        case .remove, .removeIfEmpty, .prune: true
        case .put, .directory, .amend: false
        }
    }
}

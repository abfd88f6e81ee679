import ClusterCore
import CoreMetrics
import EditService
import Importer
import IngestAPI
import Logging
import Multiformats
import Pinset
import ShardPlanner
import ShardReading

/// Seals an upload, stores its index, and pins its root or puts it at its target.
extension UploadSession {
    /// Completes the import and pins its root, or puts it at its target.
    func commit(_ content: any UploadContent, expecting root: CID?) async throws -> UploadResult {
        let start = ContinuousClock.now
        let entry = try await content.finish()
        try entry.cid.checkIsExpected(root)
        try await guards.replacement.check(
            .init(
                root: entry, fileCount: fileCount(of: content),
                emptyFile: emptyFile(in: content, below: entry)))
        if let edit {
            var result = try await put(entry, of: content, with: edit)
            result.edit = try await peer.driver.read(.applied) {
                [document = result.edit, owner = edit.destination.owner, token] state in
                document.map { state.addingNameWarnings(to: $0, owner: owner, for: token) }
            }
            return result
        }
        let newShards = try await seal(entry.cid, of: content)
        let summary = summary(of: content, root: entry)
        var siblings: [ImportedEntry] = []
        do {
            if let others = content.archiveSummary?.otherRoots, !others.isEmpty {
                siblings = try await commit(summary, with: others, newShards: newShards)
            } else {
                await publishIndex(of: entry.cid, newShards: newShards)
                try await commit(summary)
            }
        } catch CommitError.pinnedLonger(let root, let end) {
            throw UploadServiceError.pinnedLonger(root, end: end)
        }
        CoreMetrics.Timer(label: "ingestd_commit_duration_seconds")
            .recordSeconds(start.duration(to: .now) / Duration.seconds(1))
        log.notice(
            "upload complete",
            metadata: [
                "upload": "\(id)", "root": "\(entry.cid)", "bytes": "\(summary.contentByteCount)",
            ])
        let result = UploadResult(
            entry: entry, reuse: hasBase ? (summary.storedByteCount, summary.reusedByteCount) : nil,
            archive: content.archiveSummary, siblings: siblings)
        return try await peer.driver.read {
            [id, unpacked = content.unpackedTotals, compressedSizes, token] state in
            var result = result
            result.compression = compressedSizes
            result.unpacked = unpacked
            result.dataset = state.addedVersion(of: id)
            result.warning = state.warning(ofUpload: id, for: token)
            let files = newShards.last.flatMap(state.shard).map(state.files(of:)) ?? []
            let holders = files.flatMap(\.copies).map(\.peer)
            if holders.contains(where: { state.owner(of: $0) != $0 }) { result.disks = holders }
            return result
        }
    }

    /// Completes the import and leaves the pinning of its root to `joint`.
    func prepareCommit(_ content: any UploadContent, in joint: JointCommit) async throws
        -> (ImportedEntry, ShardedWriter)
    {
        let entry = try await content.finish()
        let newShards = try await seal(entry.cid, of: content)
        await publishIndex(of: entry.cid, newShards: newShards)
        try await joint.add(summary(of: content, root: entry), of: writer)
        return (entry, writer)
    }

    private func put(_ entry: ImportedEntry, of content: any UploadContent, with edit: UploadEdit)
        async throws -> UploadResult
    {
        // A payload in memory has only blocks that its root reaches.
        if content.hasUnreachableBlocks { try await layer.open() }
        guard !layer.isBuffering else {
            return try await edit.put(
                entry, of: content, fileCount: fileCount, from: layer.payload(root: entry.cid))
        }
        let newShards = try await seal(entry.cid, of: content)
        try await writer.checkQuota()
        await publishIndex(of: entry.cid, newShards: newShards)
        let sealed = SealedUpload(upload: id, root: entry.cid, shardCount: writer.shardCount)
        var result = try await edit.put(
            entry, of: content, fileCount: fileCount, from: .upload(sealed),
            reuse: base.map {
                (storedByteCount, $0.reusedByteCount + (provenByteCount ?? 0))
            },
            omittingBlocksOf: provenByteCount == nil ? [] : baseLayers())
        result.compression = compressedSizes
        result.storedByteCount = storedByteCount
        await layer.completeAbsorbed()
        log.notice(
            "upload complete",
            metadata: [
                "upload": "\(id)", "root": "\(entry.cid)", "bytes": "\(content.contentByteCount)",
            ])
        return result
    }

    private var compressedSizes: CompressedSizes? {
        let taken = inherited?.usedShards ?? []
        guard writer.plan.options.compresses, writer.blockCount > 0 || !taken.isEmpty else {
            return nil
        }
        let uncompressed = taken.reduce(writer.storedByteCount) { $0 + $1.payloadByteCount }
        let compressed = taken.reduce(writer.compressedByteCount) { $0 + $1.storedByteCount }
        return CompressedSizes(
            uncompressedBytes: UInt64(uncompressed), compressedBytes: UInt64(compressed))
    }

    /// - Returns: The new shards.
    private func seal(_ root: CID, of content: any UploadContent) async throws -> [CID] {
        inherited?.sections.discard()
        try await publishIndexDuringDelivery(of: root)
        let newShards = try await writer.seal()
        if provenByteCount == nil, !content.hasUnreachableBlocks,
            try await sharesLayers(keeping: base?.reusedByteCount ?? 0)
        {
            provenByteCount = 0
        }
        var reused = inherited?.usedShards.map(\.cid) ?? []
        if provenByteCount == nil, let base {
            let listed = Set(reused)
            reused += try await base.usedShards(by: id).filter { !listed.contains($0) }
        }
        if !reused.isEmpty { try await layer.reuse(reused) }
        return newShards
    }

    /// Only the client can count the files of a CAR.
    private func fileCount(of content: any UploadContent) -> Int? {
        content.archiveSummary != nil ? totals.fileCount : fileCount
    }

    /// The path below the root of the upload's only file, if that is empty.
    private func emptyFile(in content: any UploadContent, below root: ImportedEntry) -> [[UInt8]]? {
        guard fileCount(of: content) == 1 else { return nil }
        if let archive = content.archiveSummary {
            guard totals.contentByteCount == 0 else { return nil }
            return root.kind == .directory ? archive.onlyEntryName.map { [$0] } : []
        }
        guard let lastFile, lastFile.fileByteCount == 0 else { return nil }
        guard root.kind == .directory else { return [] }
        let names = lastFile.path.split(separator: UInt8(ascii: "/")).map(Array.init)
        return Array(names.dropFirst(root.path.isEmpty ? 0 : 1))
    }

    private func summary(of content: any UploadContent, root: ImportedEntry)
        -> CommitMachine.Content
    {
        var summary = CommitMachine.Content(
            root: root.cid, contentByteCount: Int(content.contentByteCount),
            storedByteCount: storedByteCount)
        summary.reusedByteCount = (base?.reusedByteCount ?? 0) + (provenByteCount ?? 0)
        if provenByteCount != nil { summary.composition = Composition(sharesLayers: true) }
        summary.hasUnreachableBlocks = content.hasUnreachableBlocks
        summary.fileCount = fileCount(of: content)
        if let declared = totals.contentByteCount {
            summary.contentByteCount = declared
        } else if content.archiveSummary != nil, hasBase || inherited != nil {
            summary.contentByteCount = summary.storedByteCount + summary.reusedByteCount
        }
        return summary
    }

    private func commit(_ summary: CommitMachine.Content) async throws {
        let (root, plan) = (summary.root, writer.plan)
        var options = plan.options
        options.sources = []
        let destination = EditDestination(
            options: options, intent: plan.intent, quotaByteCount: plan.quotaByteCount)
        try await guards.publisher.add(root, to: destination) {
            try await openSealed(root)
        } describe: { previous in
            var original: Claim?
            if let id = attributeSource { original = try await peer.driver.read { $0.claim(id) } }
            guard previous != nil || original != nil || plan.options.request?.number != nil
            else { return nil }
            let content = try await openSealed(root)
            var version = NewVersion(root: root, in: content, after: previous, to: destination)
            (version.nodes, version.original) = (layer.nodes, original)
            return version
        } propose: { permit in
            try await writer.commit(summary, with: permit)
        }
    }

    private func openSealed(_ root: CID) async throws -> DatasetReader {
        let own = writer.shardCount > 0 ? [IndexedLayer(id: id, root: root)] : []
        return try await reader.open(root, layers: baseLayers() + own)
    }

    /// Pins all roots of a CAR or none, and returns the entries of the additional ones.
    private func commit(_ first: CommitMachine.Content, with others: [CID], newShards: [CID])
        async throws -> [ImportedEntry]
    {
        guard let index = layer.index else {
            throw UploadServiceError.resumeDataLost(
                reason:
                    "an upload that was opened before the cluster upgrade can have only one root")
        }
        try await writer.checkQuota()
        let pins = SiblingPins(
            plan: writer.plan,
            index: try await index.finish(root: first.root, newShards: newShards), peer: peer,
            reader: reader, guards: guards, log: log)
        let joint = JointCommit(in: peer)
        var prepared: [(entry: ImportedEntry, writer: ShardedWriter)] = []
        do {
            for other in others {
                prepared.append(try await pins.prepare(other, in: joint))
                // Each root has a record and an index of its own.
                try await writer.checkQuota()
            }
            await publishIndex(of: first.root, newShards: newShards)
            try await guards.publisher.addJointly(first.root, with: writer.plan.options) {
                try await openSealed(first.root)
            } propose: { permit in
                try await joint.commit(first, of: writer, with: permit)
            }
        } catch {
            for sibling in prepared { await sibling.writer.abort(reason: "\(error)") }
            throw error
        }
        return prepared.map(\.entry)
    }

    /// On disks, this lets the index and the last shard share their flushes and round trips.
    ///
    /// With a base, the kind of index depends on the sealed shards, and a quota is checked first.
    private func publishIndexDuringDelivery(of root: CID) async throws {
        guard base == nil, inherited == nil, writer.plan.quotaByteCount == nil,
            try await peer.driver.read({ $0.hasDisks })
        else { return }
        await publishIndex(of: root, newShards: try await writer.close())
    }

    /// The index is derived data, so a failure here does not fail the upload.
    private func publishIndex(of root: CID, newShards: [CID]) async {
        do {
            try await layer.storeIndex(
                root: root, newShards: newShards, ofNewBlocks: provenByteCount != nil
            ) { reportCommit(UploadStatus.Commit.indexing, $0, of: $1) }
        } catch {
            log.warning(
                "cannot store the dataset index; it will be rebuilt in the background",
                metadata: ["upload": "\(id)", "error": "\(error)"])
        }
    }
}

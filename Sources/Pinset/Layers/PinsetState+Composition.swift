import Multiformats
import ShardPlanner

/// An open content upload whose shards are all sealed, and that another upload's command completes.
package struct SealedUpload: Equatable, Sendable {
    package var upload: UploadID
    /// The root in the header of its index.
    package var root: CID
    package var shardCount: Int

    package init(upload: UploadID, root: CID, shardCount: Int) {
        self.upload = upload
        self.root = root
        self.shardCount = shardCount
    }
}

/// What a commit takes from its base and its sources. Needs cluster version 3.
package struct Composition: Equatable, Sendable {
    /// The layout lists the layers of the base, of the committed draft writes and of `absorbed`
    /// before its own. Otherwise it is flat.
    package var sharesLayers: Bool
    package var absorbed: [SealedUpload]
    /// The stack has blocks that a client has sent again, so it replaces a layout of the same root
    /// that only seems intact. Needs cluster version 9.
    package var keepsNewBlocks = false

    package init(sharesLayers: Bool, absorbed: [SealedUpload] = []) {
        self.sharesLayers = sharesLayers
        self.absorbed = absorbed
    }
}

/// Commits that combine several uploads and existing layers.
extension PinsetState {
    /// The most sources of one upload.
    package static let sourceLimit = 4096

    /// Validates the composition of a commit, and makes its layout a stack if it shares layers.
    func compose(_ root: inout RootRecord, of upload: UploadRecord, _ commit: UploadCommit)
        throws(Refusal)
    {
        let absorbed = commit.composition?.absorbed ?? []
        try check(absorbed, absorbedBy: upload)
        let writes = try committedWrites(of: upload, besides: absorbed)
        guard commit.composition?.sharesLayers == true else { return }
        guard root.hasOnlyReachableBlocks, !isInUse(upload.id.stackID) else {
            throw .badArgument("upload \(upload.id) cannot become a stack")
        }
        // Only a merge changes the layers of a stack and keeps its ID.
        let base = upload.options.base.flatMap { stacks[$0]?.layers } ?? upload.baseLayers
        guard !base.contains(where: openUploads.contains) else {
            throw .wrongPurpose(of: upload.id)
        }
        let own = SealedUpload(upload: upload.id, root: commit.root, shardCount: commit.shardCount)
        var layout = root.layout
        layout.upload = upload.id.stackID
        layout.liveByteCount = commit.liveByteCount
        let layers = base + writes.flatMap(\.layers) + Self.layers(of: absorbed + [own])
        try setLayers(layers.withoutRepeats, of: &layout)
        root.layout = layout
    }

    func check(_ absorbed: [SealedUpload], absorbedBy upload: UploadRecord) throws(Refusal) {
        guard Set(absorbed.map(\.upload)).count == absorbed.count else {
            throw .badArgument("a command absorbs each upload once")
        }
        for item in absorbed {
            let source = try openRecord(item.upload, for: .content)
            guard item.shardCount >= 0, upload.options.sources.contains(item.upload),
                source.options.owner == upload.options.owner
            else { throw .badArgument("upload \(item.upload) is not a source of \(upload.id)") }
            _ = try completeContent(item.upload, shardCount: item.shardCount)
        }
    }

    /// The uploads that have a shard.
    static func layers(of uploads: [SealedUpload]) -> [UploadID] {
        uploads.filter { $0.shardCount > 0 }.map(\.upload)
    }

    /// Ends sealed uploads. Those that a stack lists stay as layers.
    ///
    /// - Parameters:
    ///   - stack: Is saved before any layer can be released.
    ///   - flat: An upload whose manifest the caller assigns or releases.
    mutating func complete(
        _ sealed: [SealedUpload], into stack: (id: UploadID, value: LayerStack)?,
        keeping flat: UploadID? = nil, phase: (SealedUpload) -> UploadRecord.Phase
    ) {
        // Uploads that end in one command end in the order of their IDs, as after a restart.
        let ordered = sealed.sorted { $0.upload < $1.upload }
        for item in ordered { truncate(item.upload, to: item.shardCount) }
        if let stack { setStack(stack.value, for: stack.id) }
        for item in ordered { end(item.upload, phase(item)) }
        for item in ordered where item.upload != flat {
            layerTable.setIndexRoot(item.root, of: item.upload)
            _ = releaseManifest(item.upload)
        }
    }

    func isInUse(_ id: UploadID) -> Bool { manifests[id] != nil || stacks[id] != nil }
}

extension [UploadID] {
    /// The first occurrence of each ID, in order.
    var withoutRepeats: [UploadID] {
        var seen: Set<UploadID> = []
        return filter { seen.insert($0).inserted }
    }
}

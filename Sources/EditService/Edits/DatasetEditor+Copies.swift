import ClusterCore
import DatasetEditing
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import ShardReading

/// An entry that a caller may read and wants to copy.
package struct CopySource: Sendable {
    let root: CID
    let path: EditPath
    let entry: TreeEntry
    let content: DatasetReader
    /// The version whose layout has the blocks; `nil` if `root` is only a part of a pinned root.
    let claim: Claim?
    /// The source is the dataset and not one version, so it has the amended attributes.
    let isLive: Bool
    /// Recorded for the version, or inferred.
    package let cidOptions: String?

    /// `nil` for a root.
    package var name: [UInt8]? { path.components.last }
}

extension DatasetEditor {
    /// Finds the source of a copy, and checks that the token may read it.
    ///
    /// - Parameter token: `nil` without access control.
    package func copySource(_ found: Resolution, for token: TokenRecord?) async throws -> CopySource
    {
        let claim = try await peer.driver.read { state in
            found.claim
                ?? state.claims(on: state.root(found.root)?.root ?? found.root).first {
                    $0.isLive && token?.maySee($0.options) != false
                }
        }
        guard claim != nil || token?.scopes.isDisjoint(with: [.read, .admin]) != true else {
            throw DatasetEditError.sourceNotFound(found.root)
        }
        let root = claim?.root ?? found.root
        let content = try await (claim == nil ? reader.confined(to: token) : reader).open(root)
        let path = try EditPath(parsing: found.path)
        // The cache of decoded nodes must not answer for a block that the token cannot read.
        _ = try await content.block(root)
        guard let entry = try await drafts.reader.tree(content).entry(at: path, in: root) else {
            throw EditError.missingPath(path)
        }
        var options = claim?.version?.cidOptions
        if options == nil { options = try await inferCIDOptions(of: root, in: content) }
        return CopySource(
            root: root, path: path, entry: entry, content: content, claim: claim,
            isLive: found.isLive,
            cidOptions: options
        )
    }

    /// Makes the source the entry at a path. A directory merges with an existing one.
    package func copy(
        _ source: CopySource, to path: EditPath, in destination: EditDestination,
        _ mode: Mode = .apply
    ) async throws -> EditOutcome {
        guard destination.draft == nil else {
            return try await copyToDraft([(source, path)], in: destination, mode)
        }
        try checkCIDOptions(of: source, in: destination)
        let tree = drafts.reader.tree(source.content)
        let entry = try await tree.counting(source.entry)
        var edit = TreeEdit(operation: .put(entry, at: path))
        edit.copy = source.claim.map {
            NewVersion.Copy(version: $0, isCurrent: source.isLive, from: source.path, to: path)
        }
        if mode.isDryRun {
            edit.source = source.content
            return try await apply(edit, to: destination, mode)
        }
        if source.claim?.options.name == destination.name {
            do {
                let operation = TreeEdit.Operation.duplicate(entry, from: source.path, to: path)
                return try await apply(
                    TreeEdit(operation: operation, copy: edit.copy), to: destination, mode)
            } catch is TreeEdit.SourceMissing {
                // Only the source's version has the blocks.
            }
        }
        let borrowed = try await layout(toBorrow: source)
        let layer = payloadLayer(.random(), holding: borrowed, in: destination)
        return try await layer.ending {
            try await fill(layer, from: source, borrows: !borrowed.isEmpty)
            edit.payload = try await layer.payload(root: entry.cid)
            return try await apply(edit, to: destination, mode)
        }
    }

    /// Copies entries in one write. No destination may be at or below another.
    package func copyToDraft(
        _ given: [(source: CopySource, to: EditPath)], in destination: EditDestination, _ mode: Mode
    ) async throws -> EditOutcome {
        for copy in given { try checkCIDOptions(of: copy.source, in: destination) }
        try Self.checkIndependent(given.map { [$0.to] })
        let copies = given.sorted { $0.to < $1.to }
        var borrowed: [[UploadID]] = []
        for copy in copies { borrowed.append(try await layout(toBorrow: copy.source)) }
        return try await withDraftPayload(of: copies[0].source.entry.cid, in: destination, mode) {
            Set(borrowed.joined()).sorted()
        } fill: { layer in
            for (copy, layout) in zip(copies, borrowed) {
                try await fill(layer, from: copy.source, borrows: !layout.isEmpty)
            }
        } write: { payload, keyed in
            var flatteners: [@Sendable (Int64) -> any ChangeSource] = []
            for (source, path) in copies {
                let (view, tree) = (try await view(of: source), drafts.reader.tree(source.content))
                flatteners.append {
                    view?.flatten(source.path, to: path, time: $0)
                        ?? tree.flatten(source.entry, at: path, time: $0)
                }
            }
            return try await writeToDraft(payload, as: keyed, in: destination, mode) {
                [flatteners] time in ChangeMerge(flatteners.map { $0(time) })
            }
        }
    }

    private func checkCIDOptions(of source: CopySource, in destination: EditDestination) throws {
        try destination.checkCIDOptions(
            of: source.entry.cid, recorded: source.claim?.version?.cidOptions)
    }

    /// The source's version with its attributes; `nil` if it is no version, or only a file.
    private func view(of source: CopySource) async throws -> DraftView? {
        guard let claim = source.claim, !source.path.isRoot || source.entry.kind == .directory
        else { return nil }
        var view = DraftView(
            root: source.root, runs: [], reader: drafts.reader.tree(source.content))
        let basis = try await peer.driver.read {
            AttributeBasis(claim, isCurrent: source.isLive, in: $0)
        }
        view.attributes = StoredAttributes(basis, in: drafts.reader.attributes)
        return view
    }

    func payloadLayer(_ id: UploadID, holding sources: [UploadID], in destination: EditDestination)
        -> LayerBuilder
    {
        var holding = destination
        holding.options.sources = sources
        // The reservation grows with what is written.
        holding.options.expectedByteCount = 1
        return LayerBuilder(holding.plan(id), peer: peer, reader: reader, buffers: true)
    }

    /// A large entry borrows the shards of its version. A small one is copied, so that it does not
    /// keep them.
    private func layout(toBorrow source: CopySource) async throws -> [UploadID] {
        guard let claim = source.claim, source.entry.cumulativeByteCount > Payload.memoryByteLimit
        else { return [] }
        return try await peer.driver.read { $0.record(of: claim).map { [$0.upload] } ?? [] }
    }

    private func fill(_ layer: LayerBuilder, from source: CopySource, borrows: Bool) async throws {
        guard borrows else { return try await layer.copy(source.entry.cid, from: source.content) }
        let held = try await layer.heldReader(root: source.root)
        try await layer.take(source.entry.cid, from: held, copyingShardsUpTo: 0)
    }
}

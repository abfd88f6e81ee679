import ClusterCore
import DatasetEditing
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

/// What the attributes of a new version are derived from.
package struct NewVersion {
    /// A subtree whose attributes the new version takes to another path.
    package struct Copy: Sendable {
        var version: Claim
        /// See `AttributeBasis`.
        let isCurrent: Bool
        let from: EditPath
        let to: EditPath
    }

    let root: CID
    /// Has the dataset, the policy and the quota.
    let destination: EditDestination
    /// The dataset's newest version.
    var previous: Claim?
    /// Has every block of `root` that is not in `nodes`.
    let content: DatasetReader
    /// Saves reading the new directory nodes.
    package var nodes: [CID: [UInt8]] = [:]
    /// A version with the same root, whose attributes are restored.
    package var original: Claim?
    var copy: Copy?
    /// The edit leaves the root as it is, and makes no version.
    var isAmendment = false
    /// Returns the changes of the draft that is committed.
    var committed: (() -> any ChangeSource)?

    package init(root: CID, in content: DatasetReader, after previous: Claim?, to: EditDestination)
    {
        self.root = root
        self.content = content
        self.previous = previous
        destination = to
    }
}

/// Attributes that a command has yet to give to a version.
struct PreparedAttributes {
    var change: AttributeChange
    /// The open upload with their new nodes, if there are any.
    var layer: LayerBuilder?

    /// Calls `body`, which proposes the change, and then releases or aborts the upload.
    func ending<Result>(_ body: (AttributeChange) async throws -> Result) async throws -> Result {
        guard let layer else { return try await body(change) }
        return try await layer.ending { try await body(change) }
    }
}

/// Derives attributes from those of another version, at a cost that depends on the changes.
extension AttributeStore {
    /// A tree up to this size is written whole, so that a version keeps no other version's rows.
    private static let smallNodeCount = 8
    private static let layerLimit = PinsetState.stackLayerLimit / 4

    /// Stores the attributes of a new version, and calls `commit` to create it.
    ///
    /// An edit is refused if attributes are lost, because their disk may return. An add, which may
    /// have taken hours, begins without them.
    ///
    /// - Parameter commit: Receives `nil` for an edit that changes neither the root nor an attribute.
    func adding<Result>(
        _ given: NewVersion, commit: (AttributeChange?) async throws -> Result
    ) async throws -> Result {
        var version = given
        version.previous = try await migrated(given.previous)
        version.original = try await migrated(given.original)
        if let source = try await migrated(given.copy?.version) { version.copy?.version = source }
        let prepared: PreparedAttributes?
        do {
            prepared = try await derive(version, without: [])
        } catch  where error.isDamage {
            if version.destination.options.request?.isEdit == true {
                for claim in [version.previous, version.copy?.version].compactMap(\.self)
                where claim.currentAttributes?.tree?.hasAttributes == true {
                    try await checkNotLost(claim.currentAttributes, of: claim)
                }
            }
            let lost = try await dispensable(of: version)
            guard !lost.isEmpty else { throw error }
            peer.log.warning(
                "cannot read the attributes of a version; the new version begins without them",
                metadata: ["dataset": "\(version.destination.name)", "error": "\(error)"])
            prepared = try await derive(version, without: lost)
        }
        guard let prepared else { return try await commit(nil) }
        return try await prepared.ending(commit)
    }

    /// Like `adding`, for an add, which succeeds whatever version is the newest by then.
    ///
    /// - Parameters:
    ///   - describe: Receives the newest version.
    ///   - commit: Receives `nil` if the command needs no attributes. It may be called again.
    func adding<Result>(
        _ root: CID, to destination: EditDestination,
        describe: (Claim?) async throws -> NewVersion?,
        commit: (AttributeChange?) async throws -> Result
    ) async throws -> Result {
        var attempt = 1
        while true {
            let (isVersion, previous) = try await peer.driver.read {
                [options = destination.options] state in
                (
                    !options.name.isEmpty
                        && state.repeatedClaim(on: root, by: options) == nil,
                    state.dataset(writtenWith: options).flatMap {
                        state.version(.latest, of: $0.id)
                    }
                )
            }
            do {
                guard isVersion, let version = try await describe(previous) else {
                    return try await commit(nil)
                }
                return try await adding(version) { try await commit($0) }
            } catch  where attempt < Self.attemptLimit && Self.mayBeOutdated(after: error) {
                attempt += 1
            }
        }
    }

    /// Gives a dataset the attributes of one of its versions that has the root of the newest.
    package func rollBack(_ newest: Claim, to version: Claim) async throws {
        guard let newest = try await migrated(newest), let version = try await migrated(version),
            case let attributes = version.version?.attributes,
            attributes?.id != newest.currentAttributes?.id
        else { return }
        try await checkNotLost(attributes, of: version)
        let base = Base(attributes: attributes, tree: try await tree(attributes, of: version))
        let prepared = try await apply(
            try await reversions(of: newest, to: base), to: base,
            at: LogTime.wallClock().milliseconds, in: destination(of: newest))
        try await prepared.ending {
            try await keepTimes(of: newest, returningTo: version)
            _ = try await peer.driver.settle(.catalog(.amendAttributes(newest.id, $0)))
        }
        try await peer.recorder.record(newest.root)
    }

    private static func mayBeOutdated(after error: any Error) -> Bool {
        if case .baseUnavailable = (error as? CommandRefused)?.refusal { return true }
        return error is BlockReadError
    }

    /// The trees that a version can do without: those that are lost, and those that have only times.
    private func dispensable(of version: NewVersion) async throws -> Set<UploadID> {
        let claims = [version.previous, version.original, version.copy?.version].compactMap(\.self)
        let all = claims.flatMap { [$0.version?.attributes, $0.version?.amendedAttributes] }
            .compactMap(\.self)
        return try await peer.driver.read { state in
            let found = all.filter {
                $0.tree?.hasAttributes == false || !state.lostShards(ofLayout: $0.id).isEmpty
            }
            return Set(found.map(\.id))
        }
    }

    private func derive(_ version: NewVersion, without lost: Set<UploadID>) async throws
        -> PreparedAttributes?
    {
        let request = version.destination.options.request
        let time = min(request?.createdAt ?? .wallClock(), .wallClock()).milliseconds
        func open(_ attributes: VersionAttributes?, of claim: Claim) async throws -> Base? {
            if let attributes, lost.contains(attributes.id) { return nil }
            return Base(attributes: attributes, tree: try await tree(attributes, of: claim))
        }
        var (base, original) = (Base?.none, Base?.none)
        if let claim = version.original {
            original = try await open(claim.version?.attributes, of: claim)
        }
        if let claim = version.previous {
            // Only versions of one dataset share nodes.
            let isRollback = version.original?.version?.dataset == claim.version?.dataset
            base = isRollback ? original : try await open(claim.currentAttributes, of: claim)
            if isRollback, let earlier = version.original {
                try await keepTimes(of: claim, returningTo: earlier)
            }
        }
        let reader = TreeReader(
            Blocks(content: version.content, memory: version.nodes), cache: cache)
        var (paths, inherited): ((any ChangeSource)?, InheritedAttributes?) = (nil, nil)
        if let previous = version.previous, let tree = base?.tree {
            let old = try await content(of: previous, toleratesDamage: !tree.hasAttributes)
            paths = try await ChangedPaths(
                of: version.root, in: reader, since: previous.root, in: old,
                keepsDirectories: tree.hasAttributes)
            if request?.createdAt != nil {
                try await redateChanges(to: version.root, in: reader, since: previous)
            }
            inherited = InheritedAttributes(
                tree: tree, old: old, new: reader, root: version.root, time: time)
        }
        if paths == nil || original != nil { inherited = nil }
        if paths == nil { base = nil }
        if let tree = original?.tree {
            let rows: @Sendable (EditPath) -> any ChangeSource = {
                tree.rows(copying: $0, to: $0, at: time)
            }
            paths = paths.map { ExpandedRows($0, with: rows) } ?? rows(.root)
        }
        var sources = paths.map { [$0] } ?? []
        if let copy = version.copy {
            let claim = copy.version
            let attributes = copy.isCurrent ? claim.currentAttributes : claim.version?.attributes
            if let tree = try await open(attributes, of: claim)?.tree {
                sources.append(tree.rows(copying: copy.from, to: copy.to, at: time))
            }
        }
        if let changes = version.committed?() {
            var resolved = Self.resolvingAmendments(
                in: changes, of: version.root, reader, over: base?.tree)
            if request?.draft?.hasPrefix(DraftID.importPrefix) == true, let inherited {
                resolved = inherited.merging(import: resolved)
            }
            sources.append(Self.rows(committing: resolved, of: request?.draft, at: time))
        }
        let merged = ChangeMerge(sources)
        var completed = inherited?.completing(merged) ?? merged
        if version.isAmendment, let tree = base?.tree {
            completed = Self.recordingAmendments(completed, over: tree)
        }
        let rows = try await completed.nonEmpty()
        if rows == nil, version.isAmendment { return nil }
        var prepared = try await apply(
            rows ?? ChangeBatch().source, to: base, at: time, in: version.destination)
        if request?.number != nil { prepared.change.attributes?.isProvisional = true }
        if base == nil, request?.number == nil, prepared.change.attributes?.tree == nil {
            prepared.change.attributes = nil
        }
        // The state compares it with the newest version's, to detect a concurrent amendment.
        if version.original == nil {
            prepared.change.basis = version.previous?.currentAttributes?.id
        }
        return prepared
    }

    /// Drops the amendments for content that the new version does not have.
    private static func resolvingAmendments(
        in changes: any ChangeSource, of root: CID, _ content: TreeReader, over base: AttributeTree?
    ) -> any ChangeSource {
        MappedChanges(changes) { change in
            guard case .amend(let file) = change.action else { return change }
            var row = try await content.entry(at: change.path, in: root).flatMap(change.applied)
            if file != nil, let committed = try await base?.record(at: change.path, file: file) {
                row?.time = max(change.time, committed.time)
            }
            return row
        }
    }

    /// Readers have seen the changes of the draft `s3`. Those of another draft take effect now.
    private static func rows(
        committing changes: any ChangeSource, of draft: String?, at time: Int64
    )
        -> any ChangeSource
    {
        let isImport = draft?.hasPrefix(DraftID.importPrefix) == true
        return MappedChanges(changes) { change in
            // The bucket of any draft can delete a directory's own key.
            guard draft == objectDraft || change.action == .removeIfEmpty && !isImport else {
                return change.copiedRow(to: change.path, at: time)
            }
            var row = change.committedRow
            if change.time > time + PathRecord.clockTolerance { row?.time = time }
            return row
        }
    }

    // MARK: Storing

    /// The attributes that others are derived from.
    struct Base {
        let attributes: VersionAttributes?
        let tree: AttributeTree
    }

    /// - Parameter time: Of the changes, where they cannot have the version's date.
    func apply(
        _ changes: any ChangeSource, to base: Base?, at time: Int64, in destination: EditDestination
    ) async throws -> PreparedAttributes {
        let tree =
            base?.tree
            ?? AttributeTree(
                date: time, latestTime: .max, reader: TreeReader(Blocks(), cache: cache))
        var attributes = VersionAttributes(id: .random())
        if base != nil { attributes.since = LogTime(clamping: tree.resolved(tree.since)) }
        switch try await tree.update(
            with: changes, at: time, recentByteLimit: VersionAttributes.recentByteLimit)
        {
        case .recent(let recent):
            (attributes.recent, attributes.tree) = (recent.encoded, base?.attributes?.tree)
            var change = AttributeChange(attributes, basis: base?.attributes?.id)
            change.sharesLayers = attributes.tree != nil
            return PreparedAttributes(change: change)
        case .stored(let rows):
            return try await store(
                rows, as: attributes, over: base?.attributes, reading: tree.reader, in: destination)
        }
    }

    /// For the attributes of an existing version, which have its policy.
    func destination(of claim: Claim) async throws -> EditDestination {
        let members = try await peer.driver.read { Set(($0.members + $0.holders).map(\.peer)) }
        var options = claim.options
        options.policy = try AllocationPolicy(
            options.policy.redundancy,
            userAllocations: options.policy.userAllocations.filter(members.contains))
        options.coordinator = peer.id
        options.request = ClaimRequest()
        return EditDestination(options: options, intent: nil, quotaByteCount: nil)
    }

    /// Gives attributes the tree of `base` with some changes.
    func store(
        _ changes: any ChangeSource, as attributes: VersionAttributes,
        over base: VersionAttributes?,
        reading reader: TreeReader, in destination: EditDestination
    ) async throws -> PreparedAttributes {
        let old = base?.tree
        // Writing a tree whole once half of its layers is dead bounds their size without compaction.
        let sharesNodes = old.map {
            $0.nodeCount > max(Self.smallNodeCount, $0.deadNodeCount)
                && $0.layers.count < Self.layerLimit
        }
        let layer = LayerBuilder(
            destination.forAttributes.plan(), peer: peer, reader: blocks, buffers: true)
        var change = AttributeChange(attributes, basis: base?.id)
        do {
            let summary = try await AttributeTreeWriter.apply(
                changes, to: old?.root, reader: reader, sharingNodes: sharesNodes == true
            ) { try await layer.append($0, $1) }
            guard let root = summary.root else { return PreparedAttributes(change: change) }
            var tree = VersionAttributes.Tree(
                root: root, nodeCount: summary.writtenCount, deadNodeCount: 0,
                hasAttributes: summary.hasAttributes)
            if summary.sharesNodes, let old {
                tree.nodeCount += max(0, old.nodeCount - summary.replacedCount)
                tree.deadNodeCount = old.deadNodeCount + summary.replacedCount
                tree.hasAttributes = tree.hasAttributes || old.hasAttributes
            }
            change.attributes?.tree = tree
            change.sharesLayers = summary.sharesNodes
            if summary.writtenCount > 0 {
                try await layer.open()
                change.layer = try await layer.seal(root: root)
                try await layer.writer.checkQuota()
            }
            return PreparedAttributes(change: change, layer: layer)
        } catch {
            await layer.abort(reason: "\(error)")
            throw error
        }
    }
}

extension EditDestination {
    /// For the upload with the nodes of a version's attributes.
    ///
    /// A commit or a removal is how an owner frees space, so neither a quota nor a full disk
    /// prevents its attributes.
    fileprivate var forAttributes: EditDestination {
        let freesSpace = options.request?.isRemoval == true || options.request?.commitsDraft == true
        var layer = UploadOptions(
            name: options.name, policy: options.policy,
            shardLimitByteCount: ShardPacker.defaultLimitByteCount,
            coordinator: options.coordinator, expectedByteCount: 1)
        layer.owner = options.owner
        layer.request = ClaimRequest()
        // Like that of a batch, the upload is not listed and soon forgotten.
        layer.request?.draft = DraftID.attributes
        layer.request?.isUnlisted = true
        layer.request?.isRemoval = freesSpace
        return EditDestination(
            options: layer, intent: nil, quotaByteCount: freesSpace ? nil : quotaByteCount)
    }
}

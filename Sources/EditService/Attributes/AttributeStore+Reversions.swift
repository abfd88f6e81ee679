import DatasetEditing
import Logging
import Multiformats
import PeerRuntime
import Pinset

/// Finds the keys whose time would fall when a dataset returns to earlier content (RFC 0033).
///
/// Without these paths the state dates every key anew, and sync tools copy them all again.
extension AttributeStore {
    /// Call it before a removal or a restoration of versions.
    ///
    /// - Parameter claims: As they are now. Live ones are about to be removed, and others restored.
    package func announce(changing claims: [Claim]) async throws {
        for id in Set(claims.compactMap(\.version?.dataset)) {
            let own = claims.filter { $0.version?.dataset == id }
            let (shown, others) = try await peer.driver.read {
                ($0.version(.latest, of: id), $0.newestVersion(of: id, besides: own))
            }
            let next = (others + own.filter { !$0.isLive }).min { $0.isNewer(than: $1) }
            guard let shown, let next, shown.id != next.id else { continue }
            try await redate(id, at: .newest(from: shown.id, to: next.id)) { paths in
                try await addChangedPaths(from: shown, to: next.root, in: content(of: next), &paths)
                try await addFallingPaths(from: shown, to: next, next.currentAttributes, &paths)
            }
        }
    }

    /// Call it before a draft is discarded.
    package func announceDiscard(of draft: Draft?, shownIn view: DraftView) async throws {
        guard let draft, draft.id.name == Self.objectDraft,
            let root = view.root, let sequence = draft.writes.last?.sequence
        else { return }
        try await redate(draft.id.dataset, at: .discard(sequence: sequence)) { paths in
            var changes = view.changes()
            while !paths.coversEverything, let change = try await changes.next() {
                // A key that only the draft has disappears, and a directory stands for all below it.
                guard let entry = try await view.reader.entry(at: change.path, in: root),
                    change.clears || entry.kind != .directory
                else { continue }
                paths.add(change.path)
            }
        }
    }

    /// Call it before a dataset gets the attributes of one of its earlier versions.
    func keepTimes(of newest: Claim, returningTo version: Claim) async throws {
        guard let id = newest.version?.dataset else { return }
        try await redate(id, at: nil) {
            try await addFallingPaths(from: newest, to: version, version.version?.attributes, &$0)
        }
    }

    /// Call it before a mirror adds a version, which has the earlier dates of its source.
    func redateChanges(to root: CID, in reader: TreeReader, since previous: Claim) async throws {
        guard let id = previous.version?.dataset else { return }
        try await redate(id, at: nil) {
            try await addChangedPaths(from: previous, to: root, in: reader, &$0)
        }
    }

    private func redate(
        _ id: DatasetID, at cause: Reversions.Cause?,
        _ collect: (inout DatedPaths) async throws -> Void
    ) async throws {
        var paths = DatedPaths()
        do {
            try await collect(&paths)
        } catch  where error.isDamage {
            peer.log.warning(
                "cannot compare a dataset with its earlier content; all its keys get a new time",
                metadata: ["error": "\(error)"])
            paths.add(.root)
        }
        guard cause != nil || !paths.paths.isEmpty else { return }
        try await peer.driver.perform(.catalog(.redate(id, paths: paths.paths, at: cause)))
    }

    private func addChangedPaths(
        from shown: Claim, to root: CID, in reader: TreeReader, _ paths: inout DatedPaths
    )
        async throws
    {
        guard
            let changed = try await ChangedPaths(
                of: root, in: reader, since: shown.root,
                in: content(of: shown, toleratesDamage: true), keepsDirectories: false)
        else { return paths.add(.root) }
        while !paths.coversEverything, let change = try changed.next() {
            if change.action != .remove { paths.add(change.path) }
        }
    }

    /// The paths whose content is the same, but that were written again in between.
    private func addFallingPaths(
        from shown: Claim, to next: Claim, _ attributes: VersionAttributes?,
        _ paths: inout DatedPaths
    ) async throws {
        let later = try await tree(shown.currentAttributes, of: shown)
        let earlier = try await tree(attributes, of: next)
        if later.resolved(later.since) > earlier.resolved(earlier.since) { paths.add(.root) }
        let old = try await content(of: shown)
        let new = try await content(of: next)
        let recent = ChangeBatch(later.recentPaths.map { PathChange($0, .remove) }).source
        var rows = try await PathUnion(
            recent, difference(of: shown.currentAttributes, from: attributes))
        while !paths.coversEverything, let path = try await rows.next()?.path {
            guard let entry = try await new.entry(at: path, in: next.root) else { continue }
            let file = entry.kind == .directory ? nil : entry.cid
            if file != nil, try await old.entry(at: path, in: shown.root)?.cid != file { continue }
            let time = try await later.record(at: path, file: file).time
            if try await time > earlier.record(at: path, file: file).time { paths.add(path) }
        }
    }
}

extension DatedPaths {
    /// The state sets the time.
    fileprivate mutating func add(_ path: EditPath) {
        insert(path.joined, at: LogTime(millisecondsSinceEpoch: 0))
    }
}

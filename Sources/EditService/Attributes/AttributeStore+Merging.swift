import DatasetEditing
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

/// Merges amendments object by object, when `mirror` brings them (RFC 0033).
extension AttributeStore {
    /// Merges another cluster's amendment of the newest version with the one here.
    ///
    /// - Parameter isRelative: The rows are only those that differ from the version's own.
    func merge(
        _ rows: any ChangeSource, isRelative: Bool, into version: Claim, amendedAt: LogTime,
        in destination: EditDestination
    ) async throws -> AttributeMergeDocument {
        let own = version.version?.attributes
        let base = try await tree(own, of: version)
        var paths = try await PathUnion(rows, difference(of: version.currentAttributes, from: own))
        var cleared: EditPath? = isRelative ? nil : .root
        return try await amend(version, dated: amendedAt, in: destination) {
            guard let (path, row, _) = try await paths.next() else { return nil }
            let original = try await base.attributedRow(at: path)
            let isCleared = cleared?.contains(path) == true
            if !isCleared, row?.clears == true { cleared = path }
            let theirs = row ?? (isCleared ? nil : original)
            return Proposal(
                path: path, row: theirs?.attributes.isEmpty == false ? theirs : original
            ) {
                AttributeMerge.mirroring(
                    theirs?.attributes ?? [:], over: $0, base: original?.attributes ?? [:])
            }
        }
    }

    /// Repeats on a mirrored version the amendments that were made here to its predecessor.
    func carryAmendments(into id: ClaimID, in destination: EditDestination) async throws
        -> AttributeMergeDocument
    {
        let newest = try await peer.driver.read { state in
            state.claim(id)?.version.map { state.versions(of: $0.dataset, below: .max, limit: 2) }
        }
        guard let newest, newest.count == 2, newest[0].id == id,
            let amended = newest[1].version?.amendedAttributes
        else { return AttributeMergeDocument() }
        let (version, own) = (newest[0], newest[1].version?.attributes)
        let base = try await tree(own, of: newest[1])
        let content = try await content(of: version)
        var rows = try await difference(of: amended, from: own)
        return try await amend(version, dated: amended.amendedAt, in: destination) {
            while let row = try await rows.next() {
                // Attributes describe only the content that they were set on.
                guard !row.attributes.isEmpty,
                    let entry = try await content.entry(at: row.path, in: version.root),
                    row.file?.cid == (entry.kind == .directory ? nil : entry.cid)
                else { continue }
                let original = try await base.attributedRow(at: row.path)?.attributes ?? [:]
                return Proposal(path: row.path, row: row) {
                    AttributeMerge.carrying(row.attributes, over: $0, base: original)
                }
            }
            return nil
        }
    }

    static func recordingAmendments(_ rows: any ChangeSource, over tree: AttributeTree)
        -> any ChangeSource
    {
        MappedChanges(rows) { row in
            guard let file = row.file, !row.attributes.isEmpty else { return row }
            var recorded = row
            recorded.attributes = AttributeMerge.amending(
                try await tree.record(at: row.path, file: file.cid).attributes, to: row.attributes)
            return recorded
        }
    }

    /// The rows that record a rollback as an amendment of each file whose attributes it changes.
    func reversions(of newest: Claim, to base: Base) async throws -> any ChangeSource {
        let current = newest.currentAttributes
        let isLost = try await peer.driver.read { state in
            current.map { !state.lostShards(ofLayout: $0.id).isEmpty } ?? false
        }
        guard !isLost else { return ChangeBatch().source }
        return MappedChanges(try await difference(of: current, from: base.attributes)) { row in
            guard let file = row.file else { return nil }
            let earlier = try await base.tree.record(at: row.path, file: file.cid)
            let attributes = AttributeMerge.amending(row.attributes, to: earlier.attributes)
            guard attributes != earlier.attributes else { return nil }
            return PathChange(row.path, .put(file), time: earlier.time, attributes: attributes)
        }
    }

    private struct Proposal {
        let path: EditPath
        /// Names the file, if the dataset has no row for it.
        let row: PathChange?
        /// Receives the attributes that the dataset shows.
        let decide: ([String: String]) -> AttributeMerge.Outcome
    }

    /// `@unchecked Sendable`: one task reads it.
    private final class Amendments: ChangeSource, @unchecked Sendable {
        private let current: AttributeTree
        private let nextProposal: () async throws -> Proposal?
        private(set) var report = AttributeMergeDocument()

        init(over current: AttributeTree, _ next: @escaping () async throws -> Proposal?) {
            (self.current, nextProposal) = (current, next)
        }

        func next() async throws -> PathChange? {
            while let proposal = try await nextProposal() {
                let ours = try await current.attributedRow(at: proposal.path)
                switch proposal.decide(ours?.attributes ?? [:]) {
                case .keep: continue
                case .conflict: report.addConflict(at: proposal.path.description)
                case .take(let attributes):
                    report.changed += 1
                    let file = (ours ?? proposal.row)?.file
                    let time = try await current.record(at: proposal.path, file: file?.cid).time
                    return PathChange(
                        proposal.path, file.map { .put($0) } ?? .directory(nil), time: time,
                        attributes: attributes)
                }
            }
            return nil
        }
    }

    private func amend(
        _ version: Claim, dated date: LogTime?, in destination: EditDestination,
        next: @escaping () async throws -> Proposal?
    ) async throws -> AttributeMergeDocument {
        let attributes = version.currentAttributes
        let base = Base(attributes: attributes, tree: try await tree(attributes, of: version))
        let amendments = Amendments(over: base.tree, next)
        guard let rows = try await amendments.nonEmpty() else { return amendments.report }
        var prepared = try await apply(
            rows, to: base, at: LogTime.wallClock().milliseconds, in: destination)
        prepared.change.attributes?.amendedAt = [date, attributes?.amendedAt].compactMap(\.self)
            .max()
        try await prepared.ending {
            _ = try await peer.driver.settle(.catalog(.mergeAttributes(version.id, $0)))
        }
        try await peer.recorder.record(version.root)
        return amendments.report
    }
}

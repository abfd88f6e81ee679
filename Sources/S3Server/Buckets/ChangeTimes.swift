import DatasetEditing
import EditService
import Multiformats
import Pinset
import Synchronization

/// When the committed objects of a bucket last changed, in milliseconds since 1970 (RFC 0026).
struct ChangeTimes: Sendable {
    /// The time of an object about which nothing else is known.
    private var since: Int64
    /// A fixed version has no later time, although its content may have been written again.
    private var limit = Int64.max
    /// `nil` unless it has times of changes.
    private var table: AttributeTable?
    /// Newest first, each with a reader of its previous root.
    private var steps: [(step: VersionStep, reader: TreeReader?)] = []

    init(fixedAt time: LogTime) {
        since = time.milliseconds
        limit = since
    }

    /// - Parameter root: The newest version in the caller's view.
    init(upTo root: CID?, of dataset: Dataset, table: AttributeTable, store: BucketStore)
        async throws
    {
        since = dataset.createdAt.milliseconds
        guard let root else { return }
        var progress = try await table.progress()
        if progress == nil {
            let newest = try await store.driver.read { $0.version(.latest, of: dataset.id) }
            progress = newest.map { store.firstReads.note($0, of: dataset.id) }
        }
        guard let progress else { return }
        since = progress.since
        if progress.hasChanges { self.table = table }
        let all = try await VersionStep.all(of: dataset.id, after: progress.version, in: store)
        for step in all.reversed().drop(while: { $0.version.root != root }) {
            if try await table.describes(step.version.root, after: step.previousNumber) { continue }
            var reader: TreeReader?
            if let previous = step.previous {
                reader = store.drafts.reader.tree(try await store.services.reader.open(previous))
            }
            steps.append((step, reader))
        }
    }

    /// - Parameters:
    ///   - file: `nil` for a directory.
    ///   - written: The time of the last write of this content through the draft.
    func time(of file: CID?, at path: EditPath, written: Int64?) async throws -> Int64 {
        guard let file else { return min(written ?? since, limit) }
        var changed: Int64?
        for (step, reader) in steps where changed == nil {
            if let previous = step.previous, let reader {
                if try await reader.entry(at: path, in: previous)?.cid == file { continue }
            } else if written != nil {
                continue
            }
            changed = step.version.createdAt.milliseconds
        }
        if changed == nil {
            // `since` advances past a version whose changes were too many to record.
            changed = try await table?.timeOfChange(at: path).map { max($0, since) }
        }
        return min([changed, written].compactMap(\.self).max() ?? since, limit)
    }
}

/// A version whose changes have not been recorded yet.
struct VersionStep: Sendable {
    let version: Claim
    let previousNumber: Int
    /// The root to compare it with; `nil` if no earlier version is stored.
    let previous: CID?

    /// The live and restorable versions above a number, oldest first.
    static func all(of dataset: DatasetID, after number: Int, in store: BucketStore) async throws
        -> [VersionStep]
    {
        try await store.driver.read { state in
            func version(below bound: Int) -> Claim? {
                [false, true].flatMap {
                    state.versions(of: dataset, removed: $0, below: bound, limit: 1)
                }
                .max { $0.number < $1.number }
            }
            var (steps, next) = ([VersionStep](), version(below: .max))
            while let current = next, current.number > number {
                next = version(below: current.number)
                steps.append(
                    VersionStep(
                        version: current, previousNumber: max(number, next?.number ?? 0),
                        previous: next?.root))
            }
            return steps.reversed()
        }
    }
}

/// The datasets that this peer has served before their attribute table recorded a starting point.
///
/// Only such datasets get a table, and the work of keeping it.
final class FirstReads: Sendable {
    /// Requests add entries, and the worker removes them.
    private let pending = Mutex<[DatasetID: AttributeTable.Progress]>([:])

    var all: [DatasetID: AttributeTable.Progress] { pending.withLock { $0 } }

    /// - Returns: The starting point that will be recorded.
    func note(_ newest: Claim, of dataset: DatasetID) -> AttributeTable.Progress {
        let start = AttributeTable.Progress(
            version: newest.number, since: newest.createdAt.milliseconds)
        return pending.withLock { pending in
            let first = pending[dataset] ?? start
            pending[dataset] = first
            return first
        }
    }

    func remove(_ dataset: DatasetID) { pending.withLock { $0[dataset] = nil } }
}

extension Claim {
    var number: Int { version?.number ?? 0 }
}

extension LogTime {
    var milliseconds: Int64 { Int64(clamping: millisecondsSinceEpoch) }
}

import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// Compares the data directory with the state before anything is deleted.
struct StartupCheck: Sendable {
    let id: PeerID
    let driver: any ReplicatedState
    let store: ShardStore
    let roots: RootRecords
    let journals: UploadJournals
    let workers: WorkerPool
    let log: Logger
    let isAlone: Bool
    /// The shards are then elsewhere, and the root records stand for them.
    let hasDisks: Bool

    /// A state that knows neither this peer nor any of its shards is not the one they were made by, but a new
    /// one in the place of one that was lost, or another cluster's: by it, all that is on the disk would be
    /// removed. So would what was uploaded since an older state of a machine that is alone was saved.
    func checkState() async throws {
        if try await driver.read({ [id] in $0.peer(id) != nil }) {
            guard isAlone else { return }
            let present = Set(store.copies.map(\.shard))
            let missing = try await driver.read { [roots, id] state in
                try roots.missing(from: state, on: id, with: present)
            }
            if missing.isEmpty { return }
            throw StateOutdated(path: driver.statePath, records: missing.map(roots.path))
        }
        let (shards, rootCount) = (Set(store.copies.map(\.shard)), roots.uploads.count)
        guard !shards.isEmpty || (isAlone || hasDisks) && rootCount > 0 else { return }
        let records = hasDisks ? roots.uploads : []
        let members = try await driver.read { state in
            // One that was removed comes back with what is on its disk.
            let isKnown =
                shards.contains { state.shard($0) != nil }
                || records.contains(where: state.knowsRecord)
            return isAlone || !isKnown ? state.members.map(\.peer) : nil
        }
        guard let members else { return }
        throw StateMismatch(
            path: driver.statePath, shardCount: shards.count, rootCount: rootCount,
            isAlone: isAlone, members: members)
    }

    /// Uploads of this peer that can go on. Journals of those that have ended without a root are removed.
    func openJournals() async throws -> [UploadID] {
        let uploads = journals.uploads.sorted()
        let records = try await driver.read { state in uploads.map { state.upload($0) } }
        var open: [UploadID] = []
        for (upload, record) in zip(uploads, records) {
            switch record?.coordinatorPhase {
            case .open where record?.options.coordinator == id: open.append(upload)
            case .committed: await closeJournal(of: upload)
            default: try await workers.run { [journals] in try journals.remove(upload) }
            }
        }
        return open
    }

    /// What is left of the journal of a complete upload only answers those who ask for it again.
    private func closeJournal(of upload: UploadID) async {
        do {
            try await workers.run { [path = journals.path(of: upload)] in
                try UploadJournal.closeIfNeeded(path)
            }
        } catch {
            log.warning(
                "cannot truncate the journal of a completed upload",
                metadata: ["upload": "\(upload)", "error": "\(error)"])
        }
    }

}

/// The state of a machine that is alone is older than what is on its disk.
package struct StateOutdated: Error, CustomStringConvertible {
    private static let namedCount = 10

    /// Of the state.
    package let path: String
    /// Of the roots that it lacks.
    package let records: [String]

    package init(path: String, records: [String]) {
        self.path = path
        self.records = records
    }

    package var description: String {
        let more =
            records.count > Self.namedCount ? " and \(records.count - Self.namedCount) more" : ""
        return """
            the state in \(path) is older than \(records.count) local roots, and starting would delete their shards; \
            run `ingestd rebuild` to recover them (the current state is saved), or, to discard them, move away \
            \(records.prefix(Self.namedCount).joined(separator: ", "))\(more)
            """
    }
}

/// The disk has shards of which the state knows nothing.
struct StateMismatch: Error, CustomStringConvertible {
    let path: String
    let shardCount: Int
    let rootCount: Int
    /// The peer is of no cluster.
    let isAlone: Bool
    /// Those of the state.
    let members: [PeerID]

    var description: String {
        let what = "the data directory has \(shardCount) shards and \(rootCount) root records"
        guard isAlone else {
            return """
                \(what), but the cluster state lists neither this server nor its shards, and starting \
                would delete them; connect to their original cluster, or, to discard them, move the \
                directories shards and roots away. If every server has lost its state, see \
                `ingestd recover --help`
                """
        }
        guard members.isEmpty else {
            let names = members.map(\.description).joined(separator: ", ")
            return "\(what), but the state in \(path) belongs to \(names), not to this server; "
                + "restore the original identity and cluster settings"
        }
        return
            "\(what), but the state in \(path) is empty, and starting would delete them; recover the state "
            + "with ingestd rebuild; to discard them, move the directories shards and roots away"
    }
}

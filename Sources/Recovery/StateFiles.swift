import PeerRuntime
import Pinset
import PosixIO
import ReplicatedLog
import ShardStorage

/// The state in a data directory that no daemon uses, or in a backup.
package struct StateFiles: Sendable {
    package static let name = "state.sqlite"
    /// SQLite would take the files of a previous state for parts of the next.
    private static let suffixes = ["", "-wal", "-shm", "-journal"]
    /// Covers the temporary files of SQLite, which dies with SIGBUS if it cannot fill a mapped one.
    private static let spareByteCount = 4 << 20

    let directory: String

    package init(in directory: String) { self.directory = directory }

    package var path: String { directory + "/" + Self.name }
    private var unfinished: String { path + FileSystem.unfinishedSuffix }

    /// Copies the state atomically, if there is one. The daemon may be running.
    package func copy(to other: StateFiles) throws {
        guard try FileSystem.loadStatus(path) != nil else { return }
        try other.removeUnfinished()
        try StateStore.copy(from: path, to: other.unfinished)
        try FileSystem.rename(other.unfinished, to: other.path)
        try FileSystem.synchronizeDirectory(other.directory)
    }

    /// `nil` without a state. The daemon may be running.
    package func loadClusterVersion() throws -> Int? {
        try FileSystem.loadStatus(path) == nil ? nil : StateStore.clusterVersion(at: path)
    }

    /// The rows of the members and disks; empty without a state. The daemon may be running.
    package func loadMemberRows() throws -> [StateRow] {
        try FileSystem.loadStatus(path) == nil ? [] : StateStore.rows(of: .peer, at: path)
    }

    /// Whether there is a state that is neither corrupt nor the empty one that a refused start leaves.
    ///
    /// - Returns: Its position.
    package func loadUsableIndex(report: (String) -> Void) throws -> LogIndex? {
        guard try FileSystem.loadStatus(path) != nil else { return nil }
        do throws(StateStoreError) {
            let store = try StateStore(path: path)
            let state = try store.loadState()
            try store.close()
            return state.members.isEmpty ? nil : state.appliedIndex
        } catch {
            switch error {
            case .damaged, .notAStateFile:
                report("\(path) is corrupt")
                return nil
            default: throw error
            }
        }
    }

    /// Reads the state through a temporary copy, because opening a state writes to it.
    ///
    /// - Returns: `nil` if there is none, or only an empty one.
    package func load(through workspace: StateFiles) throws -> PinsetState? {
        guard try FileSystem.loadStatus(path) != nil else { return nil }
        try workspace.removeUnfinished()
        let loaded = Result<PinsetState, any Error> {
            try StateStore.copy(from: path, to: workspace.unfinished)
            let store = try StateStore(path: workspace.unfinished)
            let state = try store.loadState()
            try store.close()
            return state
        }
        try workspace.removeUnfinished()
        let state = try loaded.get()
        return state.members.isEmpty ? nil : state
    }

    /// - Throws: `RecoveryError.noSpace` unless a copy of this state or of the backup fits.
    func checkSpace(besides backup: StateFiles?) throws {
        let sizes = try [path, backup?.path ?? path].compactMap {
            try FileSystem.loadStatus($0)?.byteCount
        }
        let (needed, free) = (
            Self.spareByteCount + (sizes.max() ?? 0),
            try FileSystem.loadSpace(directory).freeByteCount
        )
        guard free >= needed else {
            throw RecoveryError.noSpace(directory, free: free, needed: needed)
        }
    }

    /// Writes a state beside the current one, with the audit trail and the first snapshot.
    ///
    /// - Returns: The files whose audit entries could not be read, with the causes.
    func prepare(_ state: PinsetState, history: LogHistory?, facts: FactTable, backup: StateFiles?)
        async throws -> [String]
    {
        try removeUnfinished()
        let store = try StateStore(path: unfinished)
        try store.replace(with: state)
        let copies = try [backup?.path, path].compactMap(\.self).filter {
            try FileSystem.loadStatus($0) != nil
        }
        let failures = try store.recoverAuditTrail(
            of: state, facts: facts, files: copies, at: .wallClock())
        if let history { try store.setHistory(history) }
        try store.checkpoint()
        try FileSystem.removeTree(directory + "/snapshots")
        try await SnapshotFiles(dataDirectory: directory).take(of: store)
        try store.close()
        return failures.map { "\($0)" }
    }

    /// Makes the prepared state the current one.
    ///
    /// - Returns: The folder of the previous one.
    func commit() throws -> String? {
        let former = try setAside()
        try FileSystem.rename(unfinished, to: path)
        try removeUnfinished()
        return former
    }

    /// Moves the files of the state to a new folder, if there are any.
    package func setAside() throws -> String? {
        let present = try Self.suffixes.filter { try FileSystem.loadStatus(path + $0) != nil }
        guard !present.isEmpty else { return nil }
        let folder = try makeFormerFolder()
        for suffix in present {
            try FileSystem.rename(path + suffix, to: "\(folder)/\(Self.name)\(suffix)")
        }
        return folder
    }

    func makeFormerFolder() throws -> String {
        var number = 1
        while try FileSystem.loadStatus("\(directory)/former-state-\(number)") != nil {
            number += 1
        }
        let folder = "\(directory)/former-state-\(number)"
        try FileSystem.makeDirectory(folder)
        return folder
    }

    private func removeUnfinished() throws {
        for suffix in Self.suffixes { try FileSystem.removeFile(unfinished + suffix) }
    }
}

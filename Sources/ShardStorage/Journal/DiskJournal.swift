import AsyncSupport
import PosixIO
import Synchronization

/// The write-ahead journal of a data directory or disk, for small shards, markers and root records
/// (RFC 0031).
///
/// A file becomes durable with its entry, and only then gets its name, without a sync. A checkpoint
/// syncs the files and clears the journal. Opening the journal repeats its entries, so every change
/// to a file that it names must either pass through it or follow `release`.
///
/// Without room, after an I/O error and until `enable`, each file is synced by itself. Calls block
/// and belong on workers, unless stated otherwise. They wait only for threads that are running.
package final class DiskJournal: Sendable {
    package static let fileName = "journal"
    /// Writing a larger file twice costs a hard disk more than the flushes that it saves.
    static let fileByteLimit = DiskSeam.limit(1 << 20, "JOURNALED_FILE")
    private static let checkpointDelay = Duration.seconds(DiskSeam.limit(5, "CHECKPOINT_SECONDS"))

    private enum Mode { case initial, enabled, disabled }

    private struct State {
        var mode = Mode.initial
        /// The files that entries may name, and whether the journal vouches for their contents.
        var names: [String: Bool] = [:]
        /// Those that have changed since a checkpoint last synced them.
        var unsynced: [String: Bool] = [:]
        /// Calls that use the file, or are between an entry and its change.
        var userCount = 0
        var isExclusive = false
        /// A sync of the files has failed, so that the page cache may differ from the disk.
        var hasLostWrites = false
    }

    private let files: JournaledFiles
    private let file: JournalFile
    /// Never held across I/O.
    private let state = Monitor(State())
    /// Keeps the entries of a file in the order of its changes.
    private let changing = KeyedLock<String>()
    private let checkpointing = Mutex(())
    private let growth = WakeSignal()

    /// Restores the files that a crash has interrupted. The caller holds the directory's lock.
    init(in directory: String) throws {
        files = JournaledFiles(root: directory)
        file = try JournalFile(files.path(of: Self.fileName))
        for entry in try file.loadEntries() {
            try files.restore(entry)
            noteChange(entry)
        }
        try checkpoint()
    }

    /// Completes the files of a directory that no daemon uses.
    package static func replay(in directory: String) throws { _ = try DiskJournal(in: directory) }

    /// Lets the journal take entries, which offline commands do not need. It does not block.
    package func enable() { state.withLock { if $0.mode == .initial { $0.mode = .enabled } } }

    /// Adds no more entries, even after `enable`. It does not block.
    package func disable() { state.withLock { $0.mode = .disabled } }

    /// Keeps the file small beside the space that uploads were promised. It does not block.
    package func limitGrowth(forCapacity byteCount: Int) {
        file.growthLimit.store(byteCount / 64, ordering: .relaxed)
    }

    /// Whether the ordinary files are durable without the journal. It does not block.
    package var isEmpty: Bool { state.withLock { $0.names.isEmpty } }

    func accepts(byteCount: Int) -> Bool {
        byteCount <= Self.fileByteLimit && state.withLock { $0.mode == .enabled }
    }

    // MARK: Changes

    /// Like `FileSystem.saveFile`.
    ///
    /// - Parameter isDeferred: A new file is durable only after the next `commit`. Until then, a power
    ///   failure may leave it incomplete.
    func save(_ contents: [UInt8], as path: String, isDeferred: Bool = false) throws {
        try changing.withLock(path) {
            if accepts(byteCount: contents.count) {
                let waits = try !isDeferred || FileSystem.loadStatus(path) != nil
                let isSaved = try files.stage(contents, for: path) { temporary in
                    try log(contents, at: path, waits: waits) {
                        try FileSystem.rename(temporary, to: path)
                    }
                }
                if isSaved { return }
            }
            try release(path)
            try FileSystem.saveFile(path, contents)
        }
    }

    /// Saves files with distinct paths. The small ones share one sync.
    func save(_ batch: [(path: String, contents: [UInt8])]) throws {
        let small = batch.filter { accepts(byteCount: $0.contents.count) }
        let isSaved = try small.count > 1 && saveTogether(small.sorted { $0.path < $1.path })
        let saved = Set(isSaved ? small.map(\.path) : [])
        for file in batch where !saved.contains(file.path) {
            try save(file.contents, as: file.path)
        }
    }

    /// Locks and stages one more file in each call, and logs them all in the last.
    private func saveTogether(_ batch: [(path: String, contents: [UInt8])], staged: [String] = [])
        throws -> Bool
    {
        guard staged.count < batch.count else {
            let entries = batch.map {
                JournalEntry(name: files.name(of: $0.path), contents: $0.contents)
            }
            return try log(entries, waits: true) {
                try FileSystem.rename(staged[$0], to: batch[$0].path)
            }
        }
        let (path, contents) = batch[staged.count]
        return try changing.withLock(path) {
            try files.stage(contents, for: path) { try saveTogether(batch, staged: staged + [$0]) }
        }
    }

    /// Saves a small shard file, and makes it and all earlier entries durable.
    ///
    /// - Returns: `false` if nothing was changed, because the journal cannot take the file.
    func install(_ contents: [UInt8], as path: String, via temporary: String) throws -> Bool {
        try changing.withLock(path) {
            try files.stage(contents, for: path, at: temporary) { staged in
                try log(contents, at: path, waits: true) { try FileSystem.rename(staged, to: path) }
            }
        }
    }

    /// Removes a file. That is durable after both a `commit` and a sync of its folder.
    func remove(_ path: String) throws {
        try changing.withLock(path) {
            let removal = { _ = try FileSystem.removeFile(path) }
            if try names(path) && log(nil, at: path, waits: false, removal) { return }
            try release(path)
            try removal()
        }
    }

    /// Makes all entries durable.
    func commit() throws {
        if !using({ file.commit() }) { try checkpoint() }
    }

    /// Makes a file durable and independent of the journal, so that the caller can change it directly.
    func release(_ path: String) throws {
        if names(path) { try checkpoint(if: { names(path) }) }
    }

    private func names(_ path: String) -> Bool {
        let name = files.name(of: path)
        return state.withLock { $0.names[name] != nil }
    }

    private func log(
        _ contents: [UInt8]?, at path: String, waits: Bool, _ change: () throws -> Void
    ) throws -> Bool {
        let entry = JournalEntry(name: files.name(of: path), contents: contents)
        return try log([entry], waits: waits) { _ in try change() }
    }

    /// Appends entries, and then performs the change of each, given its position.
    ///
    /// - Returns: `false` if no change was performed. The entries may exist nevertheless.
    private func log(_ entries: [JournalEntry], waits: Bool, _ change: (Int) throws -> Void) throws
        -> Bool
    {
        let byteCount = entries.reduce(0) { $0 + $1.byteCount }
        let isFull = { !self.file.hasRoom(for: byteCount) }
        if isFull() { try checkpoint(if: isFull) }
        do {
            return try using {
                guard entries.allSatisfy({ admit($0) && file.append($0) }), !waits || file.commit()
                else { return false }
                for (position, entry) in entries.enumerated() {
                    try change(position)
                    noteChange(entry)
                }
                return true
            }
        } catch {
            // A replay should not perform the failed change. The caller needs the first error.
            try? checkpoint()
            throw error
        }
    }

    private func admit(_ entry: JournalEntry) -> Bool {
        let (isAdmitted, wasEmpty) = state.withLock { state -> (Bool, Bool) in
            guard state.mode == .enabled else { return (false, false) }
            defer { state.names[entry.name] = state.names[entry.name] ?? false }
            return (true, state.names.isEmpty)
        }
        if wasEmpty || isHalfFull { growth.signal() }
        return isAdmitted
    }

    private func noteChange(_ entry: JournalEntry) {
        state.withLock { state in
            state.names[entry.name] = entry.contents != nil
            state.unsynced[entry.name] = entry.contents != nil
        }
    }

    private func using<Result>(_ body: () throws -> Result) rethrows -> Result {
        state.wait { state -> Void? in
            if state.isExclusive { return nil }
            state.userCount += 1
            return ()
        }
        defer {
            state.withLock { $0.userCount -= 1 }
            state.wakeAll()
        }
        return try body()
    }

    // MARK: Checkpoints

    private var isHalfFull: Bool { !file.hasRoom(for: JournalFile.byteLimit / 2) }

    /// Returns when a checkpoint is due, which is never on an idle disk. It does not block.
    package func waitUntilCheckpointIsDue() async throws {
        while isEmpty { try await growth.wait(atMost: .seconds(3600)) }
        let deadline = ContinuousClock.now + Self.checkpointDelay
        while .now < deadline, !isHalfFull { try await growth.wait(atMost: deadline - .now) }
    }

    /// Makes the ordinary files durable, and clears the journal.
    package func checkpoint() throws { try checkpoint(if: { !isEmpty }) }

    private func checkpoint(if isNeeded: () -> Bool) throws {
        try checkpointing.withLock { _ in
            guard isNeeded() else { return }
            // Changes continue during the larger part of the work.
            if !state.withLock({ $0.hasLostWrites }) { try flushFiles() }
            state.withLock { $0.isExclusive = true }
            defer {
                state.withLock { $0.isExclusive = false }
                state.wakeAll()
            }
            state.wait { $0.userCount == 0 ? () : nil }
            if state.withLock({ $0.hasLostWrites }) { try rewriteFiles() }
            try flushFiles()
            try file.clear()
            state.withLock { $0.names = [:] }
        }
    }

    private func flushFiles() throws {
        let changed = state.withLock { exchange(&$0.unsynced, with: [:]) }
        guard !changed.isEmpty, let descriptor = file.descriptor else { return }
        do {
            try files.flush(changed, beside: descriptor)
        } catch {
            state.withLock { $0.hasLostWrites = true }
            throw error
        }
    }

    /// Linux reports a failed write to one sync only, and does not repeat the write.
    private func rewriteFiles() throws {
        if let descriptor = file.descriptor { try files.requireMount(of: descriptor) }
        let names = state.withLock { $0.names }
        for entry in try file.loadEntries()
        where entry.contents != nil && names[entry.name] == true {
            try files.restore(entry)
        }
        state.withLock { ($0.unsynced, $0.hasLostWrites) = (names, false) }
    }
}

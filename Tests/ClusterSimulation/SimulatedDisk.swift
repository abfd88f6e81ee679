import Multiformats
import Pinset
import SeededRandom
import ShardPlanner
import ShardStorage

/// One shard of an upload.
struct Place: Hashable, Comparable {
    let upload: UploadID
    let number: Int

    static func < (left: Place, right: Place) -> Bool {
        (left.upload, left.number) < (right.upload, right.number)
    }
}

/// What a peer's disk has, and what of it a power cut would leave.
struct SimulatedDisk {
    enum Damage: CaseIterable {
        case flipped, truncated, swapped
        /// The running process still knows the name.
        case deleted
    }

    struct File {
        /// The peer has written exactly the bytes that the name stands for.
        var isCorrect = true
        var isSynced = true
        var damage: Damage?

        var isIntact: Bool { isCorrect && damage == nil }
    }

    struct Staged {
        var blocks: [Block] = []
        var syncedCount = 0
    }

    /// The acknowledged part of a resumable upload.
    struct Journal {
        let plan: SimulatedSession.Plan
        var blocks: [Block] = []
    }

    /// Reverts one atomic change of the shard directory.
    private struct Undo {
        let entries: [(name: ShardCopyID, file: File?)]
        var staged: (Place, Staged)?
    }

    private struct RowName: Hashable {
        let table: StateTable
        let key: [UInt8]
    }

    private(set) var files: [ShardCopyID: File] = [:]
    /// Files that a fault deleted before the current process started.
    private(set) var vanished: Set<ShardCopyID> = []
    var staging: [Place: Staged] = [:]
    // Each change of these three is one durable step.
    var markers: [Place: CID] = [:]
    var journals: [UploadID: Journal] = [:]
    var rootRecords: [UploadID: CID] = [:]
    /// Changes since the last sync of the shard directory, oldest first.
    private var unsynced: [Undo] = []
    private var rows: [RowName: StateRow] = [:]

    /// One transaction.
    mutating func save(_ changes: [RowChange], leavingOut table: StateTable?) {
        for change in changes {
            switch change {
            case .upsert(let row) where row.table == table: break
            case .upsert(let row): rows[RowName(table: row.table, key: row.key)] = row
            case .delete(let table, let key): rows[RowName(table: table, key: key)] = nil
            }
        }
    }

    func loadState() -> PinsetState {
        if rows.isEmpty { return PinsetState() }
        let ordered = rows.values.sorted {
            $0.table != $1.table
                ? $0.table.rawValue < $1.table.rawValue
                : $0.key.lexicographicallyPrecedes($1.key)
        }
        do {
            return try PinsetState(rows: ordered)
        } catch {
            fatalError("rows that were saved make no state: \(error)")
        }
    }

    // MARK: Shard directory

    var isDirectorySynced: Bool { unsynced.isEmpty }

    /// The files of a shard, by generation.
    func copies(of shard: CID) -> [ShardCopyID] { files.keys.filter { $0.shard == shard }.ordered }

    /// Whether a power cut would leave the file with its name and bytes.
    func isDurable(_ copy: ShardCopyID) -> Bool {
        files[copy]?.isSynced == true
            && !unsynced.contains { $0.entries.contains { $0.name == copy && $0.file == nil } }
    }

    /// The deleted files that a power cut could restore.
    var restorableFiles: [ShardCopyID] {
        unsynced.flatMap { undo in undo.entries.map { $0.name } }.filter { files[$0] == nil }
    }

    mutating func install(_ file: File, as copy: ShardCopyID, from place: Place?) {
        var undo = Undo(entries: [(copy, files[copy])])
        if let place, let staged = staging.removeValue(forKey: place) {
            undo.staged = (place, staged)
        }
        unsynced.append(undo)
        files[copy] = file
    }

    mutating func rename(_ copy: ShardCopyID, to name: ShardCopyID, keepingOld: Bool) {
        unsynced.append(Undo(entries: [(copy, files[copy]), (name, files[name])]))
        files[name] = files[copy]
        if !keepingOld { files[copy] = nil }
    }

    mutating func remove(_ copy: ShardCopyID) {
        unsynced.append(Undo(entries: [(copy, files[copy])]))
        files[copy] = nil
    }

    mutating func synchronizeDirectory() { unsynced = [] }

    mutating func removeStaging(of upload: UploadID) {
        staging = staging.filter { $0.key.upload != upload }
    }

    /// A new process lists the directory, so it does not know the deleted files.
    mutating func reopen() {
        for (copy, file) in files where file.damage == .deleted {
            files[copy] = nil
            vanished.insert(copy)
        }
    }

    // MARK: Faults

    mutating func damage(_ copy: ShardCopyID, _ damage: Damage) { files[copy]?.damage = damage }

    /// Discards a random suffix of the unsynced directory changes and of each staged file.
    mutating func losePower(_ random: inout SeededGenerator) {
        for undo in unsynced.suffix(Int.random(in: 0...unsynced.count, using: &random)).reversed() {
            for entry in undo.entries { files[entry.name] = entry.file }
            if let (place, staged) = undo.staged, staging[place] == nil { staging[place] = staged }
        }
        synchronizeDirectory()
        for (place, staged) in staging.sorted(by: { $0.key < $1.key }) {
            let count = Int.random(in: staged.syncedCount...staged.blocks.count, using: &random)
            staging[place] = Staged(blocks: Array(staged.blocks.prefix(count)), syncedCount: count)
        }
    }
}

extension Sequence<ShardCopyID> {
    var ordered: [ShardCopyID] { sorted { ($0.shard, $0.generation) < ($1.shard, $1.generation) } }
}

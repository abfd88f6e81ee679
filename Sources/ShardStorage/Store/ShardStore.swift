import AsyncSupport
import Multiformats
import Pinset
import PosixIO
import Spill
import Synchronization

/// The shard files of this peer: sealed copies, and the way from a CID to its block.
///
/// Calls that touch the disk block and belong on workers. Which copies should be here is decided by
/// the replicated state; this type only knows which are.
package final class ShardStore: Sendable {
    /// Where files are written that may become copies.
    package let staging: StagingArea
    /// Also serves the markers and root records of the same directory.
    package let journal: DiskJournal
    package let dataDirectory: String
    package let directory: String
    private let catalogueDirectory: String
    /// Whether the files are on a disk that may be unmounted or hang, not in the data directory.
    let isDisk: Bool
    /// `nil` for the data directory, whatever its device.
    let hardDisk: HardDisk?
    let limits: ShardStoreLimits
    let state = ShardStoreLock()
    /// Orders the workers that change or test the names of one shard's files.
    let naming = KeyedLock<CID>()
    let catalogueBox = Mutex<BlockCatalogue?>(nil)
    /// Told when a read has ended that a removal waits for.
    let whenReadsEnd = AsyncStream.makeStream(
        of: Void.self, bufferingPolicy: .bufferingNewest(1))

    /// - Parameters:
    ///   - dataDirectory: Exists and is locked by this process.
    ///   - workers: Perform writes; a worker never waits for another.
    package convenience init(
        dataDirectory: String, pool: SegmentPool, workers: WorkerPool, scratch: any ScratchSpace
    ) throws {
        try self.init(
            root: dataDirectory, catalogueDirectory: dataDirectory + "/catalogue", isDisk: false,
            limits: ShardStoreLimits(), pool: pool, workers: workers, scratch: scratch)
    }

    /// Opens the store of a disk. Call it on `workers`, after checking the disk's label.
    ///
    /// - Parameters:
    ///   - disk: The disk's directory, which is never created. It becomes `dataDirectory`.
    ///   - catalogueDirectory: Created if needed. It must not be reused after another daemon has
    ///     written to the disk, because its entries refer to files by serial.
    ///   - diskCount: The number of disks that share the process's memory and descriptors.
    ///   - pool: Shared by all stores.
    package convenience init(
        disk: String, catalogueDirectory: String, diskCount: Int, pool: SegmentPool,
        workers: WorkerPool, scratch: any ScratchSpace
    ) throws {
        try self.init(
            root: disk, catalogueDirectory: catalogueDirectory, isDisk: true,
            limits: ShardStoreLimits(diskCount: diskCount), pool: pool, workers: workers,
            scratch: scratch)
    }

    private init(
        root: String, catalogueDirectory: String, isDisk: Bool, limits: ShardStoreLimits,
        pool: SegmentPool, workers: WorkerPool, scratch: any ScratchSpace
    ) throws {
        dataDirectory = root
        directory = root + "/shards"
        self.catalogueDirectory = catalogueDirectory
        self.isDisk = isDisk
        hardDisk = isDisk ? try HardDisk(holding: root) : nil
        self.limits = limits
        staging = try StagingArea(
            dataDirectory: root, pool: pool, workers: workers, scratch: scratch,
            createsParents: !isDisk)
        try FileSystem.takeOverDirectory(directory, createsParents: false)
        journal = try DiskJournal(in: root)
        try FileSystem.makeDirectory(catalogueDirectory)
        try readDirectory()
    }

    // MARK: Start

    private func readDirectory() throws {
        let names = try Directory(directory).loadNames()
        var clashes: [ShardFileName] = []
        state.withLock { state in
            for text in names {
                guard let name = ShardFileName(parsing: String(decoding: text, as: UTF8.self))
                else { continue }
                if state.copies[name.serial] == nil {
                    state.insert(name.copy, serial: name.serial)
                } else {
                    clashes.append(name)
                }
            }
        }
        if !clashes.isEmpty { try renumber(clashes) }
    }

    /// Gives new serials to files that share one with another file, e.g. after an operator copied them
    /// from another peer. The catalogue is discarded, because its entries may refer to either file.
    private func renumber(_ names: [ShardFileName]) throws {
        try FileSystem.removeTree(catalogueDirectory)
        try FileSystem.makeDirectory(catalogueDirectory)
        for name in names {
            let serial = state.withLock { $0.reserveSerial() }
            try FileSystem.rename(
                directory + "/" + name.text, to: path(of: name.copy, serial: serial))
            state.withLock { $0.insert(name.copy, serial: serial) }
        }
        try FileSystem.synchronizeDirectory(directory)
    }

    /// The copies on disk, in no order. This scans the store: use it only at start and in audits.
    package var copies: [ShardCopyID] { state.withLock { $0.copies.all } }

    package var copyCount: Int { state.withLock { $0.copies.count } }

    package func contains(_ copy: ShardCopyID) -> Bool { state.withLock { $0.copies[copy] != nil } }

    /// All stored generations of a shard, in ascending order.
    package func copies(of shard: CID) -> [ShardCopyID] {
        state.withLock { $0.copies.copies(of: shard) }
    }

    /// Opens the catalogue for the copies whose blocks may be read, and adds what it lacks.
    ///
    /// - Returns: What is wrong with files that are damaged; their blocks cannot be found.
    @discardableResult
    package func openCatalogue(readable: [ShardCopyID]) throws -> [ShardFileError] {
        let serials = state.withLock { state in
            state.unreadable.formUnion(state.readable)
            state.readable = []
            for copy in readable {
                if let serial = state.copies[copy] { state.markReadable(serial) }
            }
            return state.readable
        }
        let (catalogue, missing) = try BlockCatalogue.open(
            directory: catalogueDirectory, liveSerials: serials, limits: limits.catalogue)
        state.withLock { $0.nextSerial = max($0.nextSerial, catalogue.nextSerial) }
        catalogueBox.withLock { $0 = catalogue }
        var damage: [ShardFileError] = []
        for serial in missing.sorted() {
            do {
                try addToCatalogue(serial)
            } catch let error as ShardFileError {
                note(serial, unusable: error)
                damage.append(error)
            }
        }
        try catalogue.mergeIfNeeded()
        return damage
    }

    /// One damaged file must not keep the blocks of others from being found.
    private func note(_ serial: UInt32, unusable error: ShardFileError) {
        state.withLock { state in
            if state.readable.remove(serial) != nil { state.unreadable.insert(serial) }
            state.unusable.insert(serial)
            state.damaged.insert(serial)
        }
    }

    /// Notes that a block of a copy is not what its CID says.
    package func noteDamage(at location: BlockLocation) {
        // An open file may have lost its name meanwhile.
        state.withLock { state in
            guard state.copies[location.file.serial] == location.file.copy else { return }
            state.damaged.insert(location.file.serial)
        }
    }

    // MARK: Inspecting

    /// Copies of which something seems to be damaged, and that nobody has read since.
    package var suspectCopies: [ShardCopyID] {
        state.withLock { state in
            state.damaged.subtracting(state.condemned).compactMap { state.copies[$0] }
        }
    }

    /// Signalled when `suspectCopies` may have grown.
    package var suspicions: WakeSignal { state.withLock { $0.suspicions } }

    /// Notes that something seems to be wrong with a copy.
    package func noteSuspicion(of copy: ShardCopyID) {
        state.withLock { state in
            if let serial = state.copies[copy] { state.damaged.insert(serial) }
        }
    }

    /// Number of the last claim on a copy: another one may have come with another file.
    package func lastClaim(on copy: ShardCopyID) -> UInt64 {
        state.withLock { $0.copies.lastClaim(on: copy) }
    }

    /// Notes that a copy was read and is damaged: nobody signs for it, and it is not looked at again soon.
    ///
    /// - Returns: `false` when somebody has claimed it since `lastClaim`; then it is still to be looked at.
    package func condemn(_ copy: ShardCopyID, lastClaim: UInt64) -> Bool {
        state.withLock { state in
            guard let serial = state.copies[copy] else { return true }
            state.damaged.insert(serial)
            // It remembers blocks as whole.
            state.close(serial)
            guard state.copies.lastClaim(on: copy) == lastClaim else { return false }
            state.condemned.insert(serial)
            return true
        }
    }

    /// Notes that a copy was read and is whole.
    package func acquit(_ copy: ShardCopyID) {
        state.withLock { state in
            guard let serial = state.copies[copy] else { return }
            state.damaged.remove(serial)
            state.condemned.remove(serial)
        }
    }

    /// Opens a copy to read all of it, apart from those who read its blocks; `nil` when it is none any more.
    ///
    /// - Throws: `ShardFileError` where the file is gone or damaged at first sight, and what keeps it from being
    ///   read.
    package func inspect(_ copy: ShardCopyID, _ description: ShardDescription) throws
        -> ShardInspection?
    {
        guard let serial = state.withLock({ $0.copies[copy] }) else { return nil }
        let path = path(of: copy, serial: serial)
        do {
            return try ShardInspection(
                ShardFile(path: path, copy: copy, serial: serial), description)
        } catch let error as IOError where error.isNotFound {
            // Removed or renamed between the look-up and the opening.
            guard isCurrent(copy, serial: serial) else {
                return try inspect(copy, description)
            }
            throw ShardFileError.gone(path: path)
        } catch let error as IOError where error.isDamage {
            throw ShardFileError.unreadable(path: path, error)
        }
    }

    // MARK: Writing

    /// Makes a staging file of the first bytes of a copy, which goes on from there; one that is there stays.
    package func stage(
        _ copy: ShardCopyID, upload: String, number: Int, byteCount: Int
    ) throws {
        guard let path = path(of: copy) else { throw ShardStoreError.gone(copy) }
        try staging.restore(path, upload: upload, number: number, byteCount: byteCount)
    }

    /// What is to be said of a copy that is here, given what it holds.
    package func describe(_ copy: ShardCopyID, _ contents: ShardContents) throws -> StagedShard {
        guard let path = path(of: copy), let status = try FileSystem.loadStatus(path) else {
            throw ShardStoreError.gone(copy)
        }
        return StagedShard(
            cid: copy.shard, path: path, fileByteCount: status.byteCount,
            blockCount: contents.blockCount, payloadByteCount: contents.payloadByteCount,
            depth: contents.depth)
    }

    package func path(of copy: ShardCopyID) -> String? {
        state.withLock { $0.copies[copy] }.map { path(of: copy, serial: $0) }
    }

    func path(of copy: ShardCopyID, serial: UInt32) -> String {
        directory + "/" + ShardFileName(copy: copy, serial: serial).text
    }

    /// Whether a file should still have this name, after any rename in progress.
    func isCurrent(_ copy: ShardCopyID, serial: UInt32) -> Bool {
        naming.withLock(copy.shard) { state.withLock { $0.copies[serial] == copy } }
    }

    /// Gives a staged shard its final name and claims it: it stays until `release`. Where the copy is here
    /// already, the staged file takes its place: it was checked as it was written, while the other one may
    /// have rotted or be gone since.
    ///
    /// - Returns: Whether there is one more file now.
    /// - Throws: When the copy cannot be made durable; the staged file is where it was.
    @discardableResult
    package func install(_ staged: StagedShard, generation: Int) throws -> Bool {
        let copy = ShardCopyID(shard: staged.cid, generation: generation)
        let fitsJournal = !staged.isDurable && journal.accepts(byteCount: staged.fileByteCount)
        if !fitsJournal { try prepareRename(of: staged) }
        var isJournaled = false
        let isNew = try naming.withLock(copy.shard) {
            try claim(copy) { path in
                isJournaled = try fitsJournal && journal.install(staged.path, as: path)
                if isJournaled { return }
                if fitsJournal { try prepareRename(of: staged) }
                try journal.release(path)
                try FileSystem.rename(staged.path, to: path)
            }
        }
        if isJournaled { return isNew }
        do {
            try FileSystem.synchronizeDirectory(directory)
        } catch {
            defer { state.withLock { _ = $0.unclaim(copy) } }
            try takeBack(copy, isNew: isNew, to: staged)
            throw error
        }
        return isNew
    }

    /// Claims a copy whose file `place` puts at the given path. Call it under `naming`.
    ///
    /// - Returns: Whether the copy is new.
    private func claim(_ copy: ShardCopyID, place: (String) throws -> Void) throws -> Bool {
        let (serial, isNew) = state.withLock { state in
            guard let known = state.copies[copy] else { return (state.reserveSerial(), true) }
            // Prevents its removal during the rename.
            state.claim(copy)
            return (known, false)
        }
        defer { if !isNew { state.withLock { _ = $0.unclaim(copy) } } }
        try place(path(of: copy, serial: serial))
        state.withLock { state in
            if isNew { state.insert(copy, serial: serial) } else { state.replaced(serial) }
            state.claim(copy)
        }
        return isNew
    }

    /// Makes the contents of a staged file durable, and the marker that announces it.
    private func prepareRename(of staged: StagedShard) throws {
        if !staged.isDurable { try FileDescriptor(staged.path, for: .read).synchronizeData() }
        try journal.commit()
    }

    /// Gives the file of a claimed copy its former name again: its upload goes on from there.
    private func takeBack(_ copy: ShardCopyID, isNew: Bool, to staged: StagedShard) throws {
        let shared = try naming.withLock(copy.shard) { () -> String? in
            let (serial, isExclusive) = state.withLock { state in
                // Others may know of the copy: another upload of the same shard, or the state.
                let isExclusive = isNew && state.claims[copy] == 1
                if isExclusive { state.leaving.insert(copy) }
                return (state.copies[copy], isExclusive)
            }
            defer { state.withLock { _ = $0.leaving.remove(copy) } }
            guard let serial else { return nil }
            guard isExclusive else { return path(of: copy, serial: serial) }
            try journal.release(path(of: copy, serial: serial))
            try FileSystem.rename(path(of: copy, serial: serial), to: staged.path)
            state.withLock { _ = $0.forget(copy) }
            return nil
        }
        // Not a link: whoever goes on with the upload may write to it.
        if let shared {
            try staging.copy(shared, to: staged.path, byteCount: staged.fileByteCount)
        }
    }

    /// Makes a claimed copy one of a later generation, because the one it was made for was dropped
    /// meanwhile, and claims that. While others claim the copy, it also stays what it was: one of them may
    /// be an upload that goes on later. The former claim is still to be released.
    ///
    /// - Parameter keepsFormer: It stays what it was in any case: the state lists it.
    /// - Returns: The copy as it is called now.
    package func renew(
        _ copy: ShardCopyID, generation: Int, keepsFormer: Bool = false
    ) throws -> ShardCopyID {
        let renewed = ShardCopyID(shard: copy.shard, generation: generation)
        try naming.withLock(copy.shard) {
            guard try claimIfIntact(renewed) || addName(renewed, to: copy, keepsFormer: keepsFormer)
            else { throw ShardStoreError.gone(renewed) }
        }
        do {
            try FileSystem.synchronizeDirectory(directory)
        } catch {
            // The caller knows of the old name alone.
            state.withLock { _ = $0.unclaim(renewed) }
            throw error
        }
        return renewed
    }

    /// - Returns: `false` if the copy is not here.
    /// - Throws: If it may be damaged, because a receipt must not be signed for it.
    private func claimIfIntact(_ copy: ShardCopyID) throws -> Bool {
        try state.withLock { state in
            guard let serial = state.copies[copy] else { return false }
            guard !state.damaged.contains(serial) else { throw ShardStoreError.gone(copy) }
            state.claim(copy)
            return true
        }
    }

    /// Links or renames the file of a claimed copy, and claims the result. Call it under `naming`.
    ///
    /// - Returns: `false` if `copy` is not here or may be damaged.
    private func addName(_ renewed: ShardCopyID, to copy: ShardCopyID, keepsFormer: Bool) throws
        -> Bool
    {
        let serials = state.withLock { state -> (old: UInt32, new: UInt32)? in
            guard let serial = state.copies[copy], !state.damaged.contains(serial) else {
                return nil
            }
            if keepsFormer || state.claims[copy, default: 0] > 1 {
                return (serial, state.reserveSerial())
            }
            state.leaving.insert(copy)
            return (serial, serial)
        }
        guard let (old, new) = serials else { return false }
        defer { state.withLock { _ = $0.leaving.remove(copy) } }
        let (oldPath, newPath) = (path(of: copy, serial: old), path(of: renewed, serial: new))
        try journal.release(oldPath)
        if old == new {
            try FileSystem.rename(oldPath, to: newPath)
        } else {
            try FileSystem.link(oldPath, as: newPath)
        }
        state.withLock { state in
            if old == new {
                state.copies.remove(old)
                state.copies.insert(renewed, serial: old)
                state.hidden[old] = nil
                state.close(old)
            } else {
                state.insert(renewed, serial: new)
            }
            state.claim(renewed)
        }
        return true
    }

    /// Claims the newest copy of a shard that is here.
    package func claimNewest(of shard: CID) -> ShardCopyID? {
        state.withLock { state in
            let newest = state.copies.copies(of: shard).last { !state.leaving.contains($0) }
            if let newest { state.claim(newest) }
            return newest
        }
    }

    /// Claims all copies of a shard that are here.
    func claimAll(of shard: CID) -> [ShardCopyID] {
        state.withLock { state in
            let copies = state.copies.copies(of: shard)
            for copy in copies { state.claim(copy) }
            return copies
        }
    }

    package func isClaimed(_ copy: ShardCopyID) -> Bool {
        state.withLock { $0.claims[copy] != nil }
    }

    /// Ends a claim.
    ///
    /// - Returns: `nil` while others claim the copy. Otherwise the number of its last claim: if the
    ///   replicated state, read after this, does not list the copy, call `removeUnheld` with it.
    package func release(_ copy: ShardCopyID) -> UInt64? {
        state.withLock { state in
            state.unclaim(copy) > 0 ? nil : state.copies.lastClaim(on: copy)
        }
    }

    /// Other copies of the same shard that are here and that nobody claims, each with the number of its last
    /// claim, as `release` gives it.
    package func unclaimedCopies(besides copy: ShardCopyID) -> [ShardCopyID: UInt64] {
        state.withLock { state in
            let others = state.copies.copies(of: copy.shard).filter {
                $0 != copy && state.claims[$0] == nil
            }
            return Dictionary(
                uniqueKeysWithValues: others.map { ($0, state.copies.lastClaim(on: $0)) })
        }
    }

    /// Removes a copy that the state does not list, unless somebody has claimed it again.
    package func removeUnheld(_ copy: ShardCopyID, lastClaim: UInt64) throws {
        try removeFile(of: copy) { state in
            state.claims[copy] == nil && state.copies.lastClaim(on: copy) == lastClaim
        }
    }

    /// Makes the blocks of copies findable, when a root that needs them was committed.
    ///
    /// - Returns: What is wrong with files that are damaged; their blocks cannot be found.
    @discardableResult
    package func makeReadable(_ copies: [ShardCopyID]) throws -> [ShardFileError] {
        var damage: [ShardFileError] = []
        let serials = state.withLock { state in
            copies.compactMap { state.copies[$0] }.filter { !state.readable.contains($0) }
        }
        for serial in serials {
            do {
                // Concurrent calls may add the same copy, which the catalogue ignores.
                try addToCatalogue(serial)
                state.withLock { $0.markReadable(serial) }
            } catch let error as ShardFileError {
                note(serial, unusable: error)
                damage.append(error)
            }
        }
        try catalogueBox.withLock { $0 }?.mergeIfNeeded()
        return damage
    }

    // MARK: Removing

    /// Deletes the copies of a shard that were made before its drop number `generation`, and calls
    /// `whenGone` when their space is free, which is after their last reader. Reads that begin after the
    /// first call do not see them. The deletion is durable after `flushRemovals`.
    ///
    /// - Parameter others: What can be read without these copies; nobody waits for who reads that.
    /// - Returns: False, with nothing promised, while one of them is claimed or a read that began
    ///   before the first call goes on: ask again later.
    package func removeCopies(
        of shard: CID, droppedAs generation: Int, besidesReadsOf others: Set<CID> = [],
        whenGone: @escaping @Sendable () -> Void
    ) throws -> Bool {
        let removal = ShardRemoval(shard: shard, generation: generation)
        // Looked at and forgotten in one step, so that nobody claims a copy in between.
        let forgotten = state.withLock { state -> [ForgottenCopy]? in
            let dropped = state.copies.copies(of: shard).filter {
                $0.generation < generation
            }
            let firstLater = state.waiting[removal] ?? state.nextRead
            let mustWait =
                dropped.contains { state.claims[$0] != nil }
                || !dropped.isEmpty
                    && state.reads.contains { $0 < firstLater && !others.contains($1) }
            state.waiting[removal] = mustWait ? firstLater : nil
            guard mustWait else { return dropped.compactMap { state.forget($0) } }
            for copy in dropped { state.hidden[state.copies[copy]!] = firstLater }
            return nil
        }
        guard let forgotten else { return false }
        // The last reference to the signal goes when the last file is closed.
        let signal = ReleaseSignal(whenGone)
        for (index, copy) in forgotten.enumerated() {
            do {
                try removeFile(of: copy)?.whenClosed { _ = signal }
            } catch {
                signal.disarm()
                forgotten[index...].forEach(putBack)
                throw error
            }
        }
        return true
    }

    /// Makes all deletions of shard files durable.
    package func flushRemovals() throws {
        try journal.commit()
        try FileSystem.synchronizeDirectory(directory)
    }

    /// Moves the files of copies to another folder of the same disk, without replacing any there.
    package func setAside(_ copies: [ShardCopyID], in folder: String) throws {
        for copy in copies {
            guard let path = path(of: copy) else { continue }
            var target = folder + path.dropFirst(directory.count)
            var name = ShardFileName(copy: copy, serial: 0)
            while try FileSystem.loadStatus(target) != nil {
                target = folder + "/" + name.text
                name.serial += 1
            }
            try journal.release(path)
            try FileSystem.rename(path, to: target)
            state.withLock { _ = $0.forget(copy) }
        }
        try FileSystem.synchronizeDirectory(folder)
        try FileSystem.synchronizeDirectory(directory)
    }

    /// Deletes a copy that neither the state nor an upload knows.
    package func removeUnknown(_ copy: ShardCopyID) throws {
        try removeFile(of: copy) { state in state.claims[copy] == nil }
    }

    /// Sealed copies whose blocks cannot be found yet.
    package var unreadableCopies: [ShardCopyID] {
        state.withLock { state in
            state.unreadable.subtracting(state.unusable).compactMap { state.copies[$0] }
        }
    }

    /// Whether `unreadableCopies` includes the copy.
    package func isUnreadable(_ copy: ShardCopyID) -> Bool {
        state.withLock { state in
            guard let serial = state.copies[copy] else { return false }
            return state.unreadable.contains(serial) && !state.unusable.contains(serial)
        }
    }

    /// Forgets a copy and unlinks its file.
    private func removeFile(
        of copy: ShardCopyID, onlyIf condition: (borrowing ShardStoreState) -> Bool
    ) throws {
        let forgotten = state.withLock { state in condition(state) ? state.forget(copy) : nil }
        guard let forgotten else { return }
        do {
            _ = try removeFile(of: forgotten)
            try flushRemovals()
        } catch {
            putBack(forgotten)
            throw error
        }
    }

    /// Knows a copy again that could not be removed. When its file is gone, and that only is not durable, it is no
    /// copy any more; a start finds what a power cut brings back.
    private func putBack(_ forgotten: ForgottenCopy) {
        let path = path(of: forgotten.copy, serial: forgotten.serial)
        naming.withLock(forgotten.copy.shard) {
            guard case .some(.some) = try? FileSystem.loadStatus(path) else { return }
            state.withLock { if $0.copies[forgotten.copy] == nil { $0.remember(forgotten) } }
        }
    }

    /// Unlinks the file of a copy that is forgotten already; returns it when it is open.
    private func removeFile(of forgotten: ForgottenCopy) throws -> ShardFile? {
        catalogueBox.withLock { $0 }?.remove(forgotten.serial)
        let name = ShardFileName(copy: forgotten.copy, serial: forgotten.serial).text
        try journal.remove(directory + "/" + name)
        return forgotten.open
    }

    // MARK: The catalogue

    private func addToCatalogue(_ serial: UInt32) throws {
        guard let catalogue = catalogueBox.withLock({ $0 }), let keys = try readKeys(serial) else {
            return
        }
        try catalogue.add(serial, sortedKeys: keys)
    }

    /// Keys of all blocks of a copy, ascending; `nil` when it is gone.
    private func readKeys(_ serial: UInt32) throws -> [UInt64]? {
        var keys: [UInt64] = []
        do {
            guard let file = try file(serial) else { return nil }
            try file.forEachKey { keys.append($0) }
        } catch let error as IOError where error.isDamage || error.isNotFound {
            // A file that somebody has removed, or that cannot be read, keeps no other one from being read.
            guard let copy = state.withLock({ $0.copies[serial] }) else { return nil }
            let name = ShardFileName(copy: copy, serial: serial).text
            throw ShardFileError.unreadable(path: directory + "/" + name, error)
        }
        keys.sort()
        return keys
    }
}

/// A copy that was said to be here is not.
enum ShardStoreError: Error, CustomStringConvertible {
    case gone(ShardCopyID)

    var description: String {
        switch self {
        case .gone(let copy): "shard \(copy.shard) is no longer stored on this peer"
        }
    }
}

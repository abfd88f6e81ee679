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
    let catalogueDirectory: String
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
            dataDirectory: root, pool: hardDisk == nil ? pool : pool.forHardDisk, workers: workers,
            scratch: scratch, createsParents: !isDisk)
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
            depth: contents.depth, compressedByteCount: contents.compressedByteCount)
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
        let small = staged.buffered.flatMap { journal.accepts(byteCount: $0.byteCount) ? $0 : nil }
        if small == nil { try prepareRename(of: staged) }
        var isJournaled = false
        let isNew = try naming.withLock(copy.shard) {
            try claim(copy) { path in
                if let small {
                    isJournaled = try journal.install(
                        small.bytes, as: path, via: small.destination.temporaryPath)
                    if isJournaled { return }
                    try prepareRename(of: staged)
                }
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
        _ = try staged.saved(isDurable: true)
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
}

/// A copy that was said to be here is not.
enum ShardStoreError: Error, CustomStringConvertible {
    case gone(ShardCopyID)

    var description: String {
        switch self {
        case .gone(let copy): "shard \(copy.shard) is no longer stored on this server"
        }
    }
}

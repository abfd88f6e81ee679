import Multiformats
import PosixIO
import Synchronization

/// Deletes files or moves them out of the store.
extension ShardStore {
    /// Removes a copy that the state does not list, unless somebody has claimed it again.
    func removeUnheld(_ copy: ShardCopyID, lastClaim: UInt64) throws {
        try removeFile(of: copy) { state in
            state.claims[copy] == nil && state.copies.lastClaim(on: copy) == lastClaim
        }
    }

    /// Deletes the copies of a shard that were made before its drop number `generation`, and calls
    /// `whenGone` when their space is free, which is after their last reader. Reads that begin after the
    /// first call do not see them. The deletion is durable after `flushRemovals`.
    ///
    /// - Parameter others: What can be read without these copies; nobody waits for who reads that.
    /// - Returns: False, with nothing promised, while one of them is claimed or a read that began
    ///   before the first call goes on: ask again later.
    func removeCopies(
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
    func removeUnknown(_ copy: ShardCopyID) throws {
        try removeFile(of: copy) { state in state.claims[copy] == nil }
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
}

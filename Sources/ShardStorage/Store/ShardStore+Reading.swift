import Multiformats
import PosixIO
import Synchronization

/// The way from a CID to its block, for reads that may outlive what they read.
extension ShardStore {
    /// Begins a read of several blocks of a DAG: as long as the lease lives, those that could be read when it
    /// was made can be read with it, also those of shards that are dropped meanwhile.
    package func beginReading(of root: CID) -> ReadLease {
        let number = state.withLock { state in
            defer { state.nextRead += 1 }
            state.reads[state.nextRead] = root
            return state.nextRead
        }
        return ReadLease(number: number) { [weak self] in self?.endReading(number) }
    }

    /// The roots of all reads under way.
    package var rootsBeingRead: Set<CID> { state.withLock { Set($0.reads.values) } }

    private func endReading(_ number: UInt64) {
        let isAwaited = state.withLock { state in
            state.reads[number] = nil
            return state.waiting.values.contains { number < $0 }
        }
        if isAwaited { whenReadsEnd.continuation.yield() }
    }

    /// An element each time a removal that was put off for a read may be tried again.
    package var endsOfAwaitedReads: AsyncStream<Void> { whenReadsEnd.stream }

    /// Where a block is, or `nil` when no readable shard here has it.
    ///
    /// - Parameter lease: Of the read that it is for; without one it is a read that begins now.
    package func locate(_ cid: CID, for lease: ReadLease? = nil) throws -> BlockLocation? {
        let key = CatalogueKey.key(of: cid)
        let lastHit = state.withLock { $0.lastHit }
        var failure: (any Error)?
        if let lastHit, let location = locate(cid, in: lastHit, lease, &failure) { return location }
        if failure != nil { state.withLock { $0.lastHit = nil } }
        guard let catalogue = catalogueBox.withLock({ $0 }) else { return nil }
        let candidates = try catalogue.candidates(for: key)
        // The last one may not have the block at all.
        if let lastHit, !candidates.contains(lastHit) { failure = nil }
        for serial in candidates where serial != lastHit {
            if let location = locate(cid, in: serial, lease, &failure) {
                state.withLock { $0.lastHit = serial }
                return location
            }
        }
        if let failure { throw failure }
        return nil
    }

    /// All readable shards here that have a block. Throws only if that finds none.
    package func shards(containing cid: CID) throws -> [CID] {
        let candidates = try catalogueBox.withLock { $0 }?.candidates(
            for: CatalogueKey.key(of: cid))
        var failure: (any Error)?
        let shards = (candidates ?? []).compactMap { locate(cid, in: $0, nil, &failure)?.shard }
        if shards.isEmpty, let failure { throw failure }
        return shards
    }

    /// - Parameter failure: Set when the copy cannot be read: another one may have the block as well.
    private func locate(
        _ cid: CID, in serial: UInt32, _ lease: ReadLease?, _ failure: inout (any Error)?
    ) -> BlockLocation? {
        let firstBlind = state.withLock { $0.hidden[serial] }
        if let firstBlind, lease.map({ $0.number >= firstBlind }) ?? true { return nil }
        do {
            return try file(serial)?.locate(cid)
        } catch {
            noteFailure(error, serial: serial)
            failure = error
            return nil
        }
    }

    /// Schedules an inspection of a replica if the error suggests that its file is damaged.
    package func noteFailure(_ error: any Error, reading copy: ShardCopyID) {
        if let serial = state.withLock({ $0.copies[copy] }) { noteFailure(error, serial: serial) }
    }

    private func noteFailure(_ error: any Error, serial: UInt32) {
        // One that is not there was not renamed or removed by us.
        let isLost = (error as? IOError).map { $0.isDamage || $0.isNotFound } ?? false
        if error is ShardFileError || isLost {
            state.withLock { state in
                state.close(serial)
                if state.copies[serial] != nil { state.damaged.insert(serial) }
            }
        }
    }

    /// An open file of a copy, or `nil` when it is not here.
    package func file(of copy: ShardCopyID) throws -> ShardFile? {
        guard let serial = state.withLock({ $0.copies[copy] }) else { return nil }
        return try file(serial)
    }

    package func file(_ serial: UInt32) throws -> ShardFile? {
        let (known, copy) = state.withLock { state -> (ShardFile?, ShardCopyID?) in
            if let file = state.open[serial] {
                state.recency.removeAll { $0 == serial }
                state.recency.append(serial)
                return (file, state.copies[serial])
            }
            return (nil, state.copies[serial])
        }
        if let known {
            // A file that another program has deleted must not pass for a verified copy.
            if try copy == nil || known.file.loadStatus().linkCount > 0 { return known }
            state.withLock { if $0.open[serial] === known { $0.close(serial) } }
        }
        guard let copy else { return nil }
        let path = path(of: copy, serial: serial)
        let file: ShardFile
        do {
            file = try ShardFile(path: path, copy: copy, serial: serial, on: hardDisk)
        } catch let error as IOError where error.isNotFound {
            // Removed or renamed between the look-up and the opening.
            if isCurrent(copy, serial: serial) { throw error }
            return try self.file(serial)
        }
        let kept = state.withLock { state -> ShardFile? in
            // It may have been opened, renamed or removed meanwhile.
            if let other = state.open[serial] { return other }
            guard state.copies[serial] == copy else { return nil }
            state.open[serial] = file
            state.recency.append(serial)
            if state.recency.count > limits.openFileCount { state.close(state.recency[0]) }
            return file
        }
        return try kept ?? self.file(serial)
    }
}

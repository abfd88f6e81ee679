import PosixIO
import Synchronization

extension ShardStore {
    /// Finds the files that another program has deleted, with one listing of the directory. It
    /// closes them, which frees their space, and schedules their inspection.
    ///
    /// A disk is listed only as often as `ShardListingSchedule` allows.
    ///
    /// - Returns: The number of files that were not suspected before.
    package func noteMissingFiles(at now: ContinuousClock.Instant = .now) throws -> Int {
        guard isDisk else { return try listForMissingFiles() }
        // The files of an unmounted disk are not lost. The disk's probe reports it.
        guard let status = try FileSystem.loadStatus(directory),
            state.withLock({ $0.listings.isDue(status, fileCount: $0.copies.count, at: now) })
        else { return 0 }
        let count = try listForMissingFiles()
        state.withLock { $0.listings.record(status, at: now) }
        return count
    }

    private func listForMissingFiles() throws -> Int {
        var absent = state.withLock { $0.readable.union($0.unreadable).subtracting($0.damaged) }
        do throws(IOError) {
            let names = try Directory(directory).openNames()
            while let name = try names.next() {
                let text = String(decoding: name, as: UTF8.self)
                if let serial = ShardFileName.serial(in: text) { absent.remove(serial) }
            }
        } catch {
            guard error.isNotFound else { throw error }
        }
        return try absent.count(where: noteIfMissing(serial:))
    }

    /// Like `noteMissingFiles`, for the open file of one block.
    ///
    /// - Returns: Whether the file is missing, so that `locate` will not return it again.
    package func noteIfMissing(_ location: BlockLocation) throws -> Bool {
        try FileSystem.loadStatus(location.file.path) == nil
            && noteIfMissing(serial: location.file.serial)
    }

    /// A file can appear to be missing while it is being renamed or removed.
    private func noteIfMissing(serial: UInt32) throws -> Bool {
        guard let shard = state.withLock({ $0.copies[serial]?.shard }) else { return false }
        return try naming.withLock(shard) {
            guard let copy = state.withLock({ $0.copies[serial] }),
                try FileSystem.loadStatus(path(of: copy, serial: serial)) == nil
            else { return false }
            return state.withLock { state in
                guard state.copies[serial] == copy else { return false }
                state.close(serial)
                state.damaged.insert(serial)
                return true
            }
        }
    }
}

extension ShardFileName {
    /// Skips the CID, which is the expensive part of a name.
    fileprivate static func serial(in name: String) -> UInt32? {
        guard name.hasSuffix(".car"), let dash = name.utf8.lastIndex(of: UInt8(ascii: "-")) else {
            return nil
        }
        return UInt32(name[dash...].dropFirst().dropLast(".car".count))
    }
}

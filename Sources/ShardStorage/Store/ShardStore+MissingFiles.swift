import PosixIO
import Synchronization

extension ShardStore {
    /// Finds the files that another program has deleted, with one listing of the directory. It
    /// closes them, which frees their space, and schedules their inspection.
    ///
    /// - Returns: The number of files that were not suspected before.
    package func noteMissingFiles() throws -> Int {
        var absent = state.withLock { $0.readable.union($0.unreadable).subtracting($0.damaged) }
        for name in try FileSystem.loadNames(ifPresent: directory) {
            if let serial = ShardFileName.serial(in: name) { absent.remove(serial) }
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

    /// A file can appear to be missing while it is being renamed. Renames hold the lock.
    private func noteIfMissing(serial: UInt32) throws -> Bool {
        try state.withLock { state in
            guard let copy = state.copies[serial] else { return false }
            let name = ShardFileName(copy: copy, serial: serial).text
            guard try FileSystem.loadStatus(directory + "/" + name) == nil else { return false }
            state.close(serial)
            state.damaged.insert(serial)
            return true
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

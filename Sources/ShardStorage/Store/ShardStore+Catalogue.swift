import Multiformats
import PosixIO
import Synchronization

/// Decides whose blocks can be found by CID, and enters them in the catalogue.
extension ShardStore {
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

import AsyncSupport
import Pinset
import PosixIO

/// Tracks the files that may be corrupt, and opens them for the scrubber.
extension ShardStore {
    /// Notes that a block of a copy is not what its CID says.
    package func noteDamage(at location: BlockLocation) {
        // An open file may have lost its name meanwhile.
        state.withLock { state in
            guard state.copies[location.file.serial] == location.file.copy else { return }
            state.damaged.insert(location.file.serial)
        }
    }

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

    /// Whether the copy's file has replaced a condemned one since the last call.
    package func takeReplacedDamage(of copy: ShardCopyID) -> Bool {
        state.withLock { state in
            state.copies[copy].flatMap { state.replacedWhileCondemned.remove($0) } != nil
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
    /// - Throws: `ShardFileError` if the file is missing, cannot be opened or is damaged at first sight, and
    ///   `IOError` if the process lacks a resource.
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
        } catch let error as IOError where !error.isOfProcess {
            throw ShardFileError.unreadable(path: path, error)
        }
    }
}

import FileImport
import Multiformats
import PosixIO
import Spill
import Synchronization

/// The names that a local directory had before a run changed it.
///
/// A lookup cannot tell whose entry it finds, because a file system may ignore case or Unicode
/// form and a directory node may repeat a name. The listing can: each name in it belongs to the
/// first entry with exactly that spelling.
final class ListedNames: Sendable {
    /// Unchecked, because its objects never leave the lock.
    private struct State: @unchecked Sendable {
        let table = SpillTable(
            scratch: ImportWorkshop.makeScratch(), memoryEntryLimit: 1 << 16,
            filterByteLimit: 2 << 20, seed: UInt64.random(in: 0...UInt64.max))
        var names = RecordLog(bufferByteCount: 1 << 20)
        var unclaimedCount = 0
    }

    private static let unclaimed: UInt64 = 0
    private static let claimed: UInt64 = 1

    /// A lock, because entries are visited concurrently.
    private let state = Mutex(State())

    init(in directory: Directory) throws {
        try state.withLock { state in
            let listing = try directory.openNames()
            while let name = try listing.next() {
                try state.table.insert(SpillKey(hashing: name), Self.unclaimed)
                try state.names.append(name)
            }
            state.unclaimedCount = state.table.count
        }
    }

    /// - Returns: Whether the directory had this name, and no other entry has claimed it.
    func claim(_ name: [UInt8]) throws -> Bool {
        let key = try SpillKey(hashing: name)
        return try state.withLock { state in
            guard try state.table.lookup(key) == Self.unclaimed else { return false }
            try state.table.insert(key, Self.claimed)
            state.unclaimedCount -= 1
            return true
        }
    }

    func forEachUnclaimed(_ body: ([UInt8]) throws -> Void) throws {
        try state.withLock { state in
            guard state.unclaimedCount > 0 else { return }
            try state.names.replay { name in
                guard try state.table.lookup(SpillKey(hashing: name)) == Self.unclaimed else {
                    return
                }
                try body(name)
            }
        }
    }
}

extension SpillKey {
    init(hashing bytes: [UInt8]) throws {
        self = try bytes.withUnsafeBytes { try BlockHasher(.sha2_256).digest($0) }
            .withUnsafeBytes { SpillKey($0) }
    }
}

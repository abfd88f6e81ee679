import FileImport
import Multiformats
import PosixIO
import Spill

/// The entries that an earlier run left in one directory of the partial output.
///
/// A lookup cannot tell whose entry it finds, because a file system may ignore case or Unicode
/// form and a directory node may repeat a name. The listing can: each name in it belongs to the
/// first entry with exactly that spelling.
final class EarlierEntries {
    private static let unclaimed: UInt64 = 0
    private static let claimed: UInt64 = 1

    private let directory: Directory
    private var listing: (table: SpillTable, hasher: BlockHasher)?
    private var unclaimedCount = 0

    /// Nothing may be created in `directory` before the first `claim`.
    init(in directory: Directory) { self.directory = directory }

    /// - Returns: Whether the earlier run left this name, and no other entry has claimed it.
    func claim(_ name: [UInt8]) throws -> Bool {
        let (table, hasher) = try loadListing()
        let key = try Self.key(name, hasher)
        guard try table.lookup(key) == Self.unclaimed else { return false }
        try table.insert(key, Self.claimed)
        unclaimedCount -= 1
        return true
    }

    /// Removes what this run has not verified, such as the entries below an unreadable HAMT node.
    func removeUnclaimed() throws {
        let (table, hasher) = try loadListing()
        guard unclaimedCount > 0 else { return }
        let names = try directory.openNames()
        while let name = try names.next() {
            guard try table.lookup(Self.key(name, hasher)) == Self.unclaimed else { continue }
            try directory.removeTree(name)
        }
    }

    private func loadListing() throws -> (table: SpillTable, hasher: BlockHasher) {
        if let listing { return listing }
        let table = SpillTable(
            scratch: ImportWorkshop.makeScratch(), seed: UInt64.random(in: 0...UInt64.max))
        let (names, hasher) = (try directory.openNames(), try BlockHasher(.sha2_256))
        while let name = try names.next() {
            try table.insert(Self.key(name, hasher), Self.unclaimed)
        }
        unclaimedCount = table.count
        listing = (table, hasher)
        return (table, hasher)
    }

    private static func key(_ name: [UInt8], _ hasher: BlockHasher) throws -> SpillKey {
        try name.withUnsafeBytes { try hasher.digest($0) }.withUnsafeBytes { SpillKey($0) }
    }
}

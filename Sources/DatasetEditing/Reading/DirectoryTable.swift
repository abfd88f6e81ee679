import Importer
import Multiformats
import Spill

/// Numbers that a walk remembers for each directory, in bounded memory. Unlike a cache, it forgets
/// nothing, so no tree can make the walk repeat its work.
struct DirectoryTable {
    /// Differs for each process, so the author of a tree cannot provoke hash collisions.
    private static let seed = UInt64(truncatingIfNeeded: Hasher().finalize())
    private static let keys = CIDKeys(seed: seed)

    private let scratch: any ScratchSpace
    /// Most edits never need it.
    private var table: SpillTable?

    init(scratch: any ScratchSpace) { self.scratch = scratch }

    func value(of directory: CID, column: UInt64 = 0) throws -> Int? {
        try table?.lookup(Self.key(directory, column)).map { Int(truncatingIfNeeded: $0) }
    }

    mutating func insert(_ value: Int, for directory: CID, column: UInt64 = 0) throws {
        if table == nil {
            table = SpillTable(
                scratch: scratch, memoryEntryLimit: 1 << 16, filterByteLimit: 4 << 20,
                seed: Self.seed)
        }
        try table?.insert(Self.key(directory, column), UInt64(truncatingIfNeeded: value))
    }

    private static func key(_ directory: CID, _ column: UInt64) -> SpillKey {
        let key = keys.key(of: directory)
        return SpillKey(key.word0 ^ column, key.word1, key.word2, key.word3)
    }
}

import Importer
import Multiformats
import Spill
import Synchronization

/// How many paths a walk may visit in directories that it has listed before.
///
/// A tree can have 2^30 paths in 30 blocks. A walk that must visit each path is therefore limited
/// in proportion to the entries that are actually stored.
package struct RepeatLimit: Equatable, Sendable {
    package static let standard = RepeatLimit(pathCount: 250_000, pathsPerEntry: 64)

    let pathCount: Int
    /// Added for each entry of a directory that is listed for the first time.
    let pathsPerEntry: Int

    package init(pathCount: Int, pathsPerEntry: Int) {
        self.pathCount = pathCount
        self.pathsPerEntry = pathsPerEntry
    }
}

/// A walk has exceeded its `RepeatLimit`.
package struct TooManyPaths: Error, Equatable, CustomStringConvertible {
    let limit: RepeatLimit

    package var description: String {
        "the tree has too many paths in identical directories (the limit is \(limit.pathCount), "
            + "plus \(limit.pathsPerEntry) for each distinct entry); work on its subdirectories "
            + "separately, or copy it to a new path without a draft"
    }
}

/// Enforces a `RepeatLimit` for one walk.
final class PathCounter: Sendable {
    /// One pass over the entries of a directory.
    struct Listing: Sendable {
        fileprivate let counter: PathCounter
        fileprivate let isRepeated: Bool

        func count(_ entryCount: Int = 1) throws(TooManyPaths) {
            let change = entryCount * (isRepeated ? -1 : counter.limit.pathsPerEntry)
            guard counter.remaining.add(change, ordering: .relaxed).newValue >= 0 else {
                throw TooManyPaths(limit: counter.limit)
            }
        }
    }

    private let limit: RepeatLimit
    private let remaining: Atomic<Int>
    /// A lock, because the cursors that share it are `Sendable`.
    private let listed: Mutex<DirectoryTable>

    init(_ reader: TreeReader) {
        limit = reader.repeatLimit
        remaining = Atomic(reader.repeatLimit.pathCount)
        listed = Mutex(DirectoryTable(scratch: reader.cache.scratch))
    }

    func beginListing(_ directory: CID) throws -> Listing {
        let isRepeated = try listed.withLock { listed in
            if try listed.value(of: directory) != nil { return true }
            try listed.insert(0, for: directory)
            return false
        }
        return Listing(counter: self, isRepeated: isRepeated)
    }
}

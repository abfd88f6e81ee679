import Importer
import Multiformats

/// Checks that the paths of a directory stay within the limits of an import at its new place.
///
/// A move must not take time for each file, so the check examines a bounded part of the tree.
struct PathLimitCheck {
    private static let usualEntryLimit = 2048
    /// Below an unusually deep destination, even a shallow tree can exceed the limits.
    private static let deepDestination = (levelCount: 64, entryLimit: 65_536)
    /// Finding out that an entry is a file can take a read of its content.
    private static let fileCost = 16
    /// A lower bound for what each level adds to the cumulative size of a directory.
    private static let levelByteCount = 16

    private let reader: TreeReader
    private var remainingCount: Int

    /// - Throws: `EditError.limit` for a path that is too deep or too long.
    static func run(_ directory: TreeEntry, at path: EditPath, reader: TreeReader) async throws {
        guard directory.isDirectory, !path.isRoot else { return }
        let isDeep = path.depth > deepDestination.levelCount
        var check = PathLimitCheck(
            reader: reader, remainingCount: isDeep ? deepDestination.entryLimit : usualEntryLimit)
        guard mayExceedLimits(directory.cumulativeByteCount, at: path) else { return }
        do {
            try await check.visit(directory, at: path)
        } catch  where !(error is EditError) {
            // A directory with unreadable parts can still be moved.
            try Task.checkCancellation()
        }
    }

    private static func mayExceedLimits(_ cumulativeByteCount: UInt64, at path: EditPath) -> Bool {
        let levels = (ImportPath.maximumDepth - path.depth) * levelByteCount
        return cumulativeByteCount >= min(levels, ImportPath.maximumByteCount - path.key.count)
    }

    private mutating func visit(_ directory: TreeEntry, at path: EditPath) async throws {
        var links = EntryCursor(try await reader.directory(of: directory), reader: reader)
        while remainingCount > 0, let link = try await links.next() {
            remainingCount -= 1
            guard link.isPathComponent else { continue }
            let child = try path.appending(link.name)
            guard link.cid.codec == .dagPB, Self.mayExceedLimits(link.tsize, at: child) else {
                continue
            }
            let entry = try await reader.entry(link)
            if entry.isDirectory {
                try await visit(entry, at: child)
            } else {
                remainingCount -= Self.fileCost
            }
        }
    }
}

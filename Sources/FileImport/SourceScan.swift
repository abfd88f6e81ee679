import Chunker
import PosixIO

package struct SourceSize: Sendable {
    /// The bytes of the files.
    package let contentByteCount: Int
    /// With an allowance for each entry.
    package let totalByteCount: Int
    let entryCount: Int

    /// About the most blocks that the source becomes.
    package func blockCount(with chunker: ChunkerSpec) -> Int {
        contentByteCount / chunker.averageByteCount + entryCount
    }
}

/// Walks inputs before an upload and reports every unreadable entry, not only the first.
package struct SourceScan {
    /// About what an entry adds to its directory and to a shard's index.
    private static let entryByteCount = 128

    private let report: (String) -> Void
    private var failureCount = 0
    private var firstFailure: String?

    package init(report: @escaping (String) -> Void) {
        self.report = report
    }

    /// - Throws: When any entry of any input is unreadable, or an input has only links.
    package static func check(_ inputs: [AddInput], report: @escaping (String) -> Void) throws {
        var scan = SourceScan(report: report)
        for input in inputs {
            try input.refuseIfOnlyOutwardLinks()
            try scan.walk(input) { _ in }
        }
        try scan.finish()
    }

    /// Calls `visit` for each readable entry.
    package mutating func walk(_ input: AddInput, visit: (WalkedEntry) throws -> Void) throws {
        for walk in input.walks() {
            walk.readsFiles = false
            while let entry = try nextReadableEntry(of: walk) { try visit(entry) }
        }
    }

    /// - Parameter limit: The walk stops once the total reaches it.
    package mutating func measure(_ input: AddInput, upTo limit: Int = .max) async throws
        -> SourceSize
    {
        var input = input
        input.needsFreshStatus = false
        var (contentByteCount, entryCount) = (0, 0)
        var total: Int { contentByteCount + entryCount * Self.entryByteCount }
        for walk in input.walks() {
            walk.readsFiles = false
            while total < limit, let entry = try nextReadableEntry(of: walk) {
                // Sparse files can claim any size.
                let byteCount = entry.kind == .file ? min(entry.status.byteCount, 1 << 60) : 0
                contentByteCount = min(contentByteCount + byteCount, 1 << 60)
                entryCount += 1
                if entryCount.isMultiple(of: 64) { await Task.yield() }
            }
        }
        return SourceSize(
            contentByteCount: contentByteCount, totalByteCount: total, entryCount: entryCount)
    }

    package func finish() throws {
        guard failureCount > 0 else { return }
        throw SourceError(
            "cannot read \(failureCount) \(failureCount == 1 ? "entry" : "entries"), so the upload "
                + "was not started; fix the errors above or exclude entries with --ignore",
            firstFailure: firstFailure)
    }

    private mutating func nextReadableEntry(of walk: TreeWalk) throws -> WalkedEntry? {
        while true {
            try Task.checkCancellation()
            do {
                return try walk.next()
            } catch  where error is FileChanged || error is UnreadableEntry {
                // The walk that reads the files deals with these.
                continue
            } catch {
                failureCount += 1
                firstFailure = firstFailure ?? "\(error)"
                report("\(error)")
            }
        }
    }
}

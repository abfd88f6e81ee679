import Chunker
import Importer
import PosixIO

package struct SourceSize: Sendable {
    static let zero = SourceSize(contentByteCount: 0, entryCount: 0)
    /// About what an entry adds to its directory and to a shard's index.
    private static let entryByteCount = 128

    /// The bytes of the files.
    package let contentByteCount: Int
    /// With an allowance for each entry.
    package let totalByteCount: Int
    package let entryCount: Int

    init(contentByteCount: Int, entryCount: Int) {
        self.contentByteCount = contentByteCount
        self.entryCount = entryCount
        totalByteCount = contentByteCount + entryCount * Self.entryByteCount
    }

    /// This size with one more entry. Sparse files can claim any size.
    func adding(byteCount: Int) -> SourceSize {
        SourceSize(
            contentByteCount: min(contentByteCount + min(byteCount, 1 << 60), 1 << 60),
            entryCount: entryCount + 1)
    }

    /// About the most blocks that the source becomes.
    package func blockCount(with chunker: ChunkerSpec) -> Int {
        contentByteCount / chunker.averageByteCount + entryCount
    }
}

/// Walks inputs before an upload and reports every unreadable entry, not only the first.
package struct SourceScan {
    private let report: (String) -> Void
    private var failureCount = 0
    private var firstFailure: String?
    /// Receives the entries that cannot be read if the input keeps going without them. A scan that
    /// precedes a walk of the same entries can leave them to that walk.
    package var onUnreadable: (ImportPath, any Error) -> Void = { _, _ in }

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
    @discardableResult
    package mutating func walk(_ input: AddInput, visit: (WalkedEntry) throws -> Void) throws
        -> [WalkOmissions]
    {
        let walks = input.walks()
        for walk in walks {
            walk.readsFiles = false
            while let entry = try nextReadableEntry(of: walk) { try visit(entry) }
        }
        return walks.map(\.omissions)
    }

    package mutating func measure(_ input: AddInput) async throws -> SourceSize {
        var input = input
        input.needsFreshStatus = false
        var size = SourceSize.zero
        for walk in input.walks() {
            walk.readsFiles = false
            while let entry = try nextReadableEntry(of: walk) {
                size = size.adding(byteCount: entry.kind == .file ? entry.status.byteCount : 0)
                if size.entryCount.isMultiple(of: 64) { await Task.yield() }
            }
        }
        return size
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
            } catch is FileChanged {
                // The walk that reads the files deals with it.
                continue
            } catch let entry as UnreadableEntry {
                onUnreadable(entry.path, entry.cause)
            } catch {
                failureCount += 1
                firstFailure = firstFailure ?? "\(error)"
                report("\(error)")
            }
        }
    }
}

import ImportPipeline
import Importer
import Multiformats

/// Reports the entries of an import and discards its blocks.
///
/// The root is held back, because the caller reports it only once it is stored.
package final class EntryLog: BlockSink {
    package typealias Handler = @Sendable (ImportedEntry) throws -> Void

    package let cache: HashCacheWriter?
    private let report: Handler
    private var held: ImportedEntry?
    package private(set) var fileCount = 0
    package private(set) var contentByteCount: UInt64 = 0

    package init(cache: HashCacheWriter? = nil, _ report: @escaping Handler) {
        self.cache = cache
        self.report = report
    }

    package func put(_ cid: CID, _ block: BlockBytes) {
        // A block with a separate frame is a file's leaf.
        if cid.codec == .dagPB, block.prefix.isEmpty { cache?.nodeDone(cid) }
    }

    package func entryDone(_ entry: ImportedEntry) throws {
        cache?.entryDone(entry)
        if entry.kind == .file {
            fileCount += 1
            contentByteCount += entry.fileByteCount
        }
        if let held { try report(held) }
        held = entry
    }

    /// Reports the last entry unless it is the root.
    package func closeBefore(_ root: ImportedEntry) throws {
        if let held, held != root { try report(held) }
        held = nil
    }
}

import Importer
import Multiformats
import Synchronization

/// The CIDs of the files and symlinks of the latest walk of an upload.
final class EntryRecord: Sendable {
    /// A lock, because the handler of an `EntryLog` must be sendable.
    private let entries = Mutex<[[[UInt8]]: CID]>([:])
    private let resumption = Atomic(false)

    /// Whether an earlier process may have stored some of the blocks.
    var isResumed: Bool { resumption.load(ordering: .relaxed) }

    func noteResumption() { resumption.store(true, ordering: .relaxed) }

    var cids: [[[UInt8]]: CID] { entries.withLock { $0 } }

    func reset() { entries.withLock { $0 = [:] } }

    func add(_ entry: ImportedEntry) {
        guard entry.kind != .directory else { return }
        let path = entry.path.split(separator: UInt8(ascii: "/")).map(Array.init)
        entries.withLock { $0[path] = entry.cid.asV1 }
    }
}

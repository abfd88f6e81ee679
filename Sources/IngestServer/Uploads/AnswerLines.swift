import Importer
import IngestAPI
import Multiformats
import NIOCore
import Synchronization
import UploadService

/// Collects the lines of the answer of an add: one per finished entry, the root last.
///
/// Used by one task at a time. The root's own line is held back until the upload is committed, so
/// that a reader who has seen the root can rely on it.
final class AnswerLines {
    private let dialect: AnswerDialect
    private let streams: Bool
    private let requestID: String?
    private let reportsCIDv1: Bool
    private let cidBase: Multibase
    let spool: ResponseSpool
    /// Lines that follow those in the spool.
    private var bytes: [UInt8] = []
    /// The newest line; the last of all is the root's.
    private var held: (entry: ImportedEntry, allocations: [PeerID])?
    private var isFirst = true
    private var progress = (path: [UInt8](), byteCount: 0)
    /// The newest progress in the spool. Locked, because another task repeats it.
    private let spooledProgress = Mutex((path: [UInt8](), byteCount: 0))
    /// Whether there is output worth sending since the last `flush`: progress, or a full batch.
    private(set) var isReady = false

    private static let batchByteCount = 32 << 10

    /// - Parameters:
    ///   - streams: One object per line; otherwise a single JSON array.
    ///   - requestID: Included in an error line, to find the request in the log.
    init(
        dialect: AnswerDialect, streams: Bool, reportsCIDv1: Bool = false,
        cidBase: Multibase = .base32,
        requestID: String? = nil, spool: ResponseSpool
    ) {
        self.dialect = dialect
        self.streams = streams
        self.reportsCIDv1 = reportsCIDv1
        self.requestID = requestID
        self.cidBase = cidBase
        self.spool = spool
    }

    /// - Parameter allocations: Peers that the entry's newest blocks go to.
    ///
    /// - Throws: When lines cannot be kept, or too many wait.
    func add(_ entry: ImportedEntry, allocations: [PeerID]) throws {
        if let held { append(held.entry, held.allocations) }
        held = (entry, allocations)
        guard bytes.count >= Self.batchByteCount else { return }
        try flush()
        isReady = true
    }

    /// Moves the lines collected so far to the spool.
    func flush() throws {
        try spooledProgress.withLock {
            try spool.append(bytes)
            $0 = progress
        }
        bytes.removeAll(keepingCapacity: true)
        isReady = false
    }

    /// Spools the newest progress line again. Any task may call it.
    func repeatProgress() throws {
        try spooledProgress.withLock {
            var line: [UInt8] = []
            AddedOutput.appendProgressLine(name: $0.path, bytes: UInt64($0.byteCount), to: &line)
            try spool.append(line)
        }
    }

    /// - Parameter byteCount: Bytes of the file so far.
    func addProgress(of path: [UInt8], byteCount: Int) {
        separate()
        isReady = true
        progress = (path, byteCount)
        switch dialect {
        case .cluster:
            AddedOutput.appendProgressLine(name: path, bytes: UInt64(byteCount), to: &bytes)
        case .kubo:
            KuboAddedOutput.appendProgressLine(name: path, bytes: UInt64(byteCount), to: &bytes)
        }
    }

    /// The upload is committed.
    func closeWith(_ result: UploadResult) {
        let root = result.entry
        if let held, held.entry.cid != root.cid || held.entry.path != root.path {
            append(held.entry, held.allocations)
        }
        for sibling in result.siblings { append(sibling, held?.allocations ?? []) }
        append(root, held?.allocations ?? [], result: result)
        held = nil
        endArray()
    }

    /// The end of the response. It bypasses the spool so that a full disk cannot hide the outcome.
    var tail: ByteBuffer { ByteBuffer(bytes: bytes) }

    /// The error is the last line.
    func closeWith(_ problem: Problem) {
        separate()
        bytes += problem.body(dialect: dialect, instance: nil, requestID: requestID)
        bytes.append(UInt8(ascii: "\n"))
        endArray()
    }

    /// In an array, what stands before an element.
    private func separate() {
        if !streams { bytes.append(UInt8(ascii: isFirst ? "[" : ",")) }
        isFirst = false
    }

    private func endArray() {
        if !streams { bytes += Array("]\n".utf8) }
    }

    private func append(
        _ entry: ImportedEntry, _ allocations: [PeerID], result: UploadResult? = nil
    ) {
        separate()
        let cid = reportsCIDv1 ? entry.cid.asV1 : entry.cid
        switch dialect {
        case .cluster:
            AddedOutput.appendLine(
                name: entry.path, cid: cid, base: cidBase, size: entry.cumulativeByteCount,
                allocations: allocations, reuse: result?.reuse,
                otherRoots: result?.siblings.map(\.cid) ?? [], dataset: result?.dataset,
                edit: result?.edit, disks: result?.disks ?? [], warning: result?.warning,
                compression: result?.compression,
                unpacked: result?.unpacked, isRoot: result != nil, to: &bytes
            )
        case .kubo:
            // Kubo names a file without a name by its CID, and the directory around all not at all.
            let isNameless = entry.path.isEmpty && entry.kind != .directory
            let name = isNameless ? Array(cid.description.utf8) : entry.path
            KuboAddedOutput.appendLine(
                name: name, cid: cid, base: cidBase, size: entry.cumulativeByteCount, to: &bytes)
        }
    }
}

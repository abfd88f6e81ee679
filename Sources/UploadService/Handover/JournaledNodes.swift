import ImportPipeline
import ShardStorage
import Spill
import Synchronization

/// The nodes in the journal of a CAR upload, concatenated in their order (RFC 0043).
///
/// It holds one checkpoint in memory. A read before that one starts again at the first, so it suits
/// only sequential reads. Calls block, and the journal must be complete.
final class JournaledNodes: PositionedReader, Sendable {
    struct MissingNodes: Error, CustomStringConvertible {
        let path: String

        var description: String { "upload journal \(path) lacks nodes that the upload received" }
    }

    /// The nodes of the checkpoint that was read last.
    private struct Window {
        let journal: UploadJournal
        var start = 0
        var bytes: [UInt8] = []

        var end: Int { start + bytes.count }
    }

    private let path: String
    /// Successive reads come from different workers.
    private let window = Mutex<Window?>(nil)

    init(journalPath: String) {
        path = journalPath
    }

    func read(at offset: UInt64, into bytes: UnsafeMutableRawBufferPointer) throws {
        var position = Int(offset)
        var rest = bytes[...]
        var current = try window.withLock { $0.take() } ?? open()
        if position < current.start { current = try open() }
        while !rest.isEmpty {
            while position >= current.end { try advance(&current) }
            let piece = current.bytes[(position - current.start)...].prefix(rest.count)
            rest.copyBytes(from: piece)
            rest = rest.dropFirst(piece.count)
            position += piece.count
        }
        window.withLock { [current] in $0 = current }
    }

    private func open() throws -> Window {
        Window(journal: try UploadJournal.open(path, for: .read))
    }

    private func advance(_ window: inout Window) throws {
        guard let checkpoint = try window.journal.nextWhole() else {
            throw MissingNodes(path: path)
        }
        window.start = window.end
        window.bytes.removeAll(keepingCapacity: true)
        for case .node(_, let node) in try ArchiveRecord.decodeAll(checkpoint.records) {
            window.bytes += node
        }
    }
}

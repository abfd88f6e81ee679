import EditService
import ImportPipeline
import Importer
import Multiformats

/// Lets an import begin with leaves that its layer has borrowed already.
final class ReusingSink: BlockSink {
    private let writer: PayloadWriter

    init(_ writer: PayloadWriter) { self.writer = writer }

    func put(_ cid: CID, _ block: BlockBytes) async throws { try await writer.put(cid, block) }

    /// A borrowed leaf.
    func putAgain(_ cid: CID, blockByteCount: Int) {}

    /// A new node above borrowed leaves.
    func putAgain(_ cid: CID, bytes: [UInt8]) async throws { try await writer.append(cid, bytes) }

    func entryDone(_ entry: ImportedEntry) {}
}

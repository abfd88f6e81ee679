import AsyncSupport
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import ShardReading
import ShardStorage

/// A shard without a spool, read back from the holders that have signed for its files.
///
/// The state lists none of these files yet. Reads throw `TransferFailure`.
struct HeldShard: Sendable {
    /// Read ahead from all holders together.
    private static let bufferByteCount = 4 << 20

    private let staged: StagedShard
    private let files: SignedFiles
    private let environment: TransferEnvironment

    init(
        _ staged: StagedShard, on sources: [DeliveryMachine.Source],
        in environment: TransferEnvironment
    ) {
        self.staged = staged
        self.environment = environment
        let isSilent = environment.router.isSilent
        files = SignedFiles(
            sources: sources.filter { !isSilent($0.target.peer) }
                + sources.filter { isSilent($0.target.peer) },
            reader: ShardReader(
                peer: environment.id, driver: environment.driver, storage: environment.storage,
                network: environment.router.network, log: environment.log))
    }

    /// One fragment, in `ShardFraming.stream`.
    func fragment(_ number: Int, as cid: CID, code: FragmentCode) -> RebuiltFragment {
        RebuiltFragment(cid: cid, number: number, rows: rows(code: code))
    }

    /// Returns a function that yields the whole shard file, row by row.
    func makeDecoder(code: FragmentCode) -> () async throws -> ByteBuffer? {
        var rows = rows(code: code)
        var numbers = (0..<rows.layout.rowCount).makeIterator()
        return {
            guard let row = numbers.next() else { return nil }
            return try await rows.read(row: row) {
                ByteBuffer(
                    bytes: try $0.decoder.shardBytes(
                        row: row, sections: $0.sections, header: $0.trailer.header))
            }
        }
    }

    /// The CARv1 of a replica. Its receiver verifies it.
    var archive: AsyncThrowingStream<ByteBuffer, any Error> {
        let range = staged.payloadRange
        let starts = stride(
            from: range.lowerBound, to: range.upperBound, by: Self.bufferByteCount / 4)
        // The stream calls its closure from one task at a time.
        nonisolated(unsafe) var rest = starts.makeIterator()
        return AsyncThrowingStream {
            guard let start = rest.next() else { return nil }
            return try await readReplica(
                (start..<range.upperBound).prefix(Self.bufferByteCount / 4))
        }
    }

    private func readReplica(_ range: Range<Int>) async throws -> ByteBuffer {
        try await TransferFailure.retryingWhileTransient(for: outageLimit) {
            var causes: [any Error] = []
            for source in files.sources {
                do {
                    return try await files.reader.bytes(
                        range, of: source.file, on: source.target.peer)
                } catch {
                    try Task.checkCancellation()
                    causes.append(error)
                }
            }
            throw TransferFailure(
                "no replica of shard \(staged.cid) can be read" + causes.map { "; \($0)" }.joined(),
                isTransient: causes.contains { $0 is BlockUnavailable })
        }
    }

    private var outageLimit: Duration { environment.timers.holderOutage }

    private func rows(code: FragmentCode) -> FragmentRowReader {
        let candidates = files.sources.compactMap { source in
            source.target.fragment.map {
                FragmentSources.Source(
                    number: $0, fragment: source.file.shard, holder: source.target.peer,
                    isGood: true)
            }
        }
        var rows = FragmentRowReader(
            FragmentSources(shard: staged.shardDescription, code: code, candidates: candidates),
            files: files, hashers: environment.storage.hashers,
            bufferByteCount: Self.bufferByteCount)
        rows.outageLimit = outageLimit
        return rows
    }
}

private struct SignedFiles: FragmentFiles {
    let sources: [DeliveryMachine.Source]
    let reader: ShardReader

    func bytes(_ range: Range<Int>, of source: FragmentSources.Source) async throws -> [UInt8] {
        guard let file = sources.first(where: { $0.target.peer == source.holder })?.file else {
            preconditionFailure("a row reader uses only the sources that it was given")
        }
        return Array(buffer: try await reader.bytes(range, of: file, on: source.holder))
    }

    /// A holder can report only the files that the state lists. Its next scrub finds this one.
    func suspect(_ source: FragmentSources.Source) {}
}

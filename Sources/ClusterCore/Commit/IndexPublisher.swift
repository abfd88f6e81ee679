import DatasetIndex
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// Stores a dataset index in shard files and attaches it to its layout.
package struct IndexPublisher: Sendable {
    private static let batchPageCount = 128

    private let peer: CommitEnvironment

    package init(_ environment: CommitEnvironment) {
        peer = environment
    }

    /// A failure leaves nothing behind.
    ///
    /// - Parameter layout: A flat layout, a layer or an open upload.
    package func publish(
        _ index: IndexReader, for layout: UploadID,
        report: (_ storedPageCount: Int, _ pageCount: Int) -> Void = { _, _ in }
    ) async throws {
        let policy = try await peer.driver.read { $0.layer(layout)?.policy }
        guard let policy else { throw CommandRefused(refusal: .unknownUpload(layout)) }
        var options = UploadOptions(
            name: "", policy: policy.forIndex, shardLimitByteCount: IndexPage.shardLimitByteCount,
            coordinator: peer.id, expectedByteCount: index.byteCount + index.byteCount / 32)
        options.purpose = .index
        var plan = CommitMachine.Plan(upload: .random(), options: options)
        plan.reservesOnOpening = true
        let writer = ShardedWriter(plan, in: peer, log: peer.log)
        try await writer.open()
        do {
            for start in stride(from: 0, to: index.pageCount, by: Self.batchPageCount) {
                report(start, index.pageCount)
                let numbers = start..<min(start + Self.batchPageCount, index.pageCount)
                let pages = try await peer.storage.workers.run { try index.pages(numbers) }
                for page in pages { try await writer.append(page.cid, page.bytes) }
            }
            let attachment = FinalSeal.Completion.index(
                plan.upload, layout: layout, shardCount: writer.shardCount)
            _ = try await writer.seal(attempting: attachment)
            try await writer.finish(with: attachment.command)
        } catch {
            await writer.abort(reason: "\(error)")
            throw error
        }
    }
}

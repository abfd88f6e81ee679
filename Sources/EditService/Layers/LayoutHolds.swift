import ClusterCore
import Logging
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Synchronization

extension BlockReader {
    /// A reader whose long downloads survive the deletion of their root on all peers.
    package func holdingLayouts(in peer: CommitEnvironment) -> BlockReader {
        var reader = self
        let holds = LayoutHolds(peer: peer, reader: self)
        reader.holdLayout = { holds.hold($0) }
        return reader
    }
}

/// Keeps layouts with one open upload each, which the concurrent downloads of this peer share.
private final class LayoutHolds: Sendable {
    /// The upload is aborted with the last reference.
    final class Hold: Sendable {
        let end: AsyncStream<Void>.Continuation

        init(_ end: AsyncStream<Void>.Continuation) { self.end = end }

        deinit { end.finish() }
    }

    private struct Entry {
        weak var hold: Hold?
    }

    private let peer: CommitEnvironment
    private let reader: BlockReader
    /// A lock, because downloads begin concurrently.
    private let entries = Mutex<[UploadID: Entry]>([:])

    init(peer: CommitEnvironment, reader: BlockReader) {
        self.peer = peer
        self.reader = reader
    }

    /// Does not wait for the log, which would delay the first byte.
    func hold(_ layout: UploadID) -> Hold {
        entries.withLock { entries in
            if let shared = entries[layout]?.hold { return shared }
            let (ended, end) = AsyncStream.makeStream(of: Void.self)
            let hold = Hold(end)
            entries = entries.filter { $0.value.hold != nil }
            entries[layout] = Entry(hold: hold)
            // Unstructured, because it outlives the download that began it.
            Task { await keep(layout, until: ended) }
            return hold
        }
    }

    private func keep(_ layout: UploadID, until ended: AsyncStream<Void>) async {
        do {
            let plan = CommitMachine.Plan(
                upload: .random(), options: try UploadOptions(reading: layout, on: peer.id))
            let layer = LayerBuilder(plan, peer: peer, reader: reader)
            try await layer.open()
            for await _ in ended {}
            await layer.abort(reason: "the read is complete")
        } catch {
            peer.log.info("cannot hold a layout for a read", metadata: ["error": "\(error)"])
        }
    }
}

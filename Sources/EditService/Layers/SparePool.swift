import ClusterCore
import Logging
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Synchronization

/// Opens the layers of small writes, in a spare upload where `SpareUploads` has one.
package final class SparePool: Sendable {
    private let peer: CommitEnvironment
    private let reader: BlockReader
    private let start = ContinuousClock.now
    /// Shared by all writes. The lock is never held across a suspension.
    private let spares = Mutex(SpareUploads())
    private let additions = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))

    init(_ peer: CommitEnvironment, reader: BlockReader) {
        self.peer = peer
        self.reader = reader
    }

    /// - Parameter plan: The layer may have another ID. It must then store at least one block, and
    ///   holds its base and sources only once it is sealed.
    package func openLayer(_ plan: CommitMachine.Plan) async throws -> LayerBuilder {
        let adapted = try await peer.driver.read(.committed) { state in
            self.spares.withLock {
                $0.adapt(plan, successor: .random(), in: state, at: .now - self.start)
            }
        }
        if let successor = adapted.successor {
            peer.claims.uploadBegins(successor.id)
            additions.continuation.yield()
        }
        let layer = LayerBuilder(adapted, peer: peer, reader: reader)
        try await layer.open()
        return layer
    }

    /// Lets idle spare uploads expire, until the task is cancelled.
    func run() async {
        for await _ in additions.stream {
            // Only cancellation interrupts the sleep, and it also ends the stream.
            while spares.withLock({ !$0.isEmpty }),
                (try? await Task.sleep(for: SpareUploads.lifetime / 4)) != nil
            {
                let expired = spares.withLock {
                    $0.expire(at: .now - start, isLive: peer.claims.isLive)
                }
                for id in expired { await abort(id) }
            }
        }
    }

    private func abort(_ id: UploadID) async {
        defer { peer.claims.uploadEnded(id) }
        do {
            guard try await peer.driver.read({ $0.upload(id)?.isOpen }) == true else { return }
            try await peer.driver.perform(.abortUpload(id, reason: "no write has followed"))
        } catch {
            peer.log.debug(
                "cannot abort a spare upload; retrying in the background",
                metadata: ["upload": "\(id)", "error": "\(error)"])
        }
    }
}

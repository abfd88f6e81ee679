import IngestServer
import NIOCore
import PeerRuntime

/// Assembles the S3 listener and its background jobs.
package struct S3Service: Sendable {
    package let settings: S3Settings
    package let responder: S3Responder
    /// They run on every peer, because the one that works for the cluster may have no listener.
    package let workers: [any BackgroundWorker]

    /// - Parameter interval: Between the workers' passes.
    package init(
        _ services: ListenerServices, settings: S3Settings, multipartExpiry: Duration,
        interval: Duration
    ) {
        self.settings = settings
        let store = BucketStore(services: services)
        responder = S3Responder(store: store, settings: settings)
        workers = [
            BucketMaintenance(store: store, multipartExpiry: multipartExpiry, interval: interval)
        ]
    }

    /// Stores a write that another peer has forwarded. This needs no listener.
    package func respond(toForwarded write: ByteBuffer) async throws -> ByteBuffer {
        try await WriteForwarder(store: responder.store).respond(to: write)
    }
}

import ClusterCore
import Logging
import ServiceLifecycle

/// The log, the state and the shard files. The group stops it after the server, so that uploads under
/// way can finish.
struct PeerService: Service {
    let peer: LocalPeer
    /// Tells where this peer is, once that is known.
    let places: AsyncStream<PeerPlace>
    /// Done once the peer is ready.
    let work: @Sendable () async throws -> Void
    let maintain: DiskMaintenance
    /// Done when others have removed the peer.
    let beforeLeaving: @Sendable () async throws -> Void
    let whenReady: @Sendable () -> Void

    func run() async throws {
        try await cancelWhenGracefulShutdown {
            do {
                var known = places.makeAsyncIterator()
                // The wait also ends when the group does.
                guard let place = await known.next() else { return }
                try await peer.run(
                    at: place, besides: work, maintain: maintain, whenReady: whenReady,
                    whenReadable: whenReady,
                    beforeLeaving: beforeLeaving)
            } catch is CancellationError {}
        }
    }
}

/// Runs a job until the daemon shuts down.
struct JobService: Service {
    let job: @Sendable () async throws -> Void

    func run() async throws {
        try await cancelWhenGracefulShutdown {
            do { try await job() } catch is CancellationError {}
        }
    }
}

/// Logs the start of a shutdown, which can take a while.
struct ShutdownNotice: Service {
    let timeout: Duration
    let log: Logger

    func run() async throws {
        do { try await gracefulShutdown() } catch is CancellationError { return }
        log.notice(
            "stopping when the requests in progress have ended",
            metadata: ["timeout": "\(timeout.components.seconds)s"])
    }
}

/// Starts a service once a stream has ended.
struct WaitingService: Service {
    let ready: AsyncStream<Void>
    let service: any Service

    init(until ready: AsyncStream<Void>, then service: any Service) {
        self.ready = ready
        self.service = service
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            for await _ in ready {}
        }
        // The wait also ends when the group does: it was told to stop, or what it waited for failed.
        if Task.isCancelled || Task.isShuttingDownGracefully { return }
        try await service.run()
    }
}

import ClusterCore
import Hummingbird
import IngestServer
import PeerRuntime
import Telemetry
import UploadService

/// What the daemon offers to IPFS programs: fetching by CID, Kubo's RPC, the Pinning Service API, and
/// the responses that ipfs-cluster-ctl needs.
package struct IPFSService: RevocableWork {
    package let fetcher: PinFetcher
    package let worker: any BackgroundWorker
    private let api: APIService
    private let peer: LocalPeer

    package init(_ api: APIService, peer: LocalPeer, settings: FetchSettings) {
        self.api = api
        self.peer = peer
        fetcher = PinFetcher(uploads: api.uploads, maker: api.maker, timeout: settings.timeout)
        worker = FetchWorker(fetcher: fetcher, settings: settings)
    }

    package var routes: [Route] {
        let reader = api.listenerServices.reader
        let groups: [[Route]] = [
            FetchRoutes(fetcher: fetcher).routes,
            PinningServiceRoutes(localID: peer.id, fetcher: fetcher).routes,
            KuboPinRoutes(fetcher: fetcher, reader: reader).routes,
            KuboContentRoutes(
                reader: reader, resolver: api.resolver, scratch: peer.storage.scratch,
                metrics: api.listenerServices.metrics
            ).routes,
            KuboNodeRoutes(localID: peer.id, driver: peer.driver).routes,
            ProviderRoutes(localID: peer.id, reader: reader).routes,
            ClusterHealthRoutes(monitor: api.monitor).routes,
        ]
        return Array(groups.joined())
    }

    /// Handles `POST /pins/{cid}`; `nil` unless it has `fetch=true`.
    package func submitFetch(_ call: APICall) async throws -> Response? {
        try await FetchRoutes(fetcher: fetcher).submit(call)
    }

    /// The same API with the responses that ipfs-cluster-ctl needs.
    package func compatibilityResponder(over native: APIResponder) -> APIResponder {
        let writes = CompatibleWriteRoutes(
            native: native.table, reader: api.listenerServices.reader, fetcher: fetcher)
        let statuses = CompatibleStatusRoutes(
            driver: peer.driver, monitor: api.monitor, fetcher: fetcher,
            startRepair: api.startRepair)
        var responder = native
        responder.table = native.table.overriding(
            writes.routes + statuses.routes + InapplicableRoutes.routes)
        return responder
    }

    package func cancelJobs(where isRevoked: Test) async throws -> Int {
        var count = 0
        // Newest first, so that no queued job takes the place of a cancelled one.
        for job in try await fetcher.jobs().reversed() where !job.state.isFinal {
            guard try await isRevoked(job.author, job.owner, job.pin.name) else { continue }
            try await fetcher.cancel(job.id)
            count += 1
        }
        return count
    }
}

import ClusterCore
import ImportPipeline
import Logging
import Multiformats
import ShardStorage
import Telemetry
import UploadService

/// Assembles the route table from a peer's parts.
package struct APIService: Sendable {
    package let responder: APIResponder
    /// The same API with the responses that ipfs-cluster-ctl needs.
    package let compatibilityResponder: APIResponder
    package let uploads: OpenUploads
    package let fetcher: PinFetcher

    /// - Parameter voters: Whether each voter's etcd works; empty unless the peers manage etcd.
    package init(
        peer: LocalPeer, settings: APISettings, reader: BlockReader, scrubber: Scrubber,
        compactor: Compactor, repairer: Repairer? = nil, workers: WorkerRegistry, slabs: SlabPool,
        voters: @escaping @Sendable () async throws -> [PeerID: Bool]
    ) {
        let (driver, log, metrics) = (peer.driver, peer.log, DaemonMetrics())
        let access = settings.fileTokens.map {
            AccessControl(file: FileTokens(current: $0), driver: driver)
        }
        let slots = UploadSlots(limit: settings.maxUploads)
        let maker = UploadMaker(
            peer: peer.commits, client: peer.client, reader: reader, access: access, slabs: slabs,
            defaults: DefaultRedundancy(
                replicaCount: settings.defaultReplicas, erasure: settings.defaultErasure), log: log)
        uploads = OpenUploads(
            maker: maker, lease: settings.uploadLease,
            sweepInterval: peer.settings.timers.housekeeping,
            onAbandoned: { metrics.uploadAbandoned() })
        fetcher = PinFetcher(uploads: uploads, maker: maker, timeout: settings.fetch.timeout)
        let fetches = FetchRoutes(fetcher: fetcher)
        let startRepair: @Sendable () -> Void = { repairer?.expedite() }
        let monitor = HealthMonitor(
            localID: peer.id, driver: driver, liveness: peer.liveness,
            isClustered: peer.client != nil, defaultReplicas: settings.defaultReplicas,
            defaultErasure: settings.defaultErasure, voters: voters)
        let collector = MetricsCollector(
            metrics: metrics, localID: peer.id, driver: driver, monitor: monitor,
            scrubber: scrubber, workers: workers, slots: slots,
            certificateExpiry: settings.certificateExpiry)
        var content = reader
        content.whenDamaged = { error in
            if case BlockReadError.corrupt = error { metrics.foundCorruptBlock() }
            log.error("cannot read a local block", metadata: ["error": "\(error)"])
        }
        let views = StateViews(driver: driver, history: peer.history, monitor: monitor)
        let pins = PinRoutes(
            driver: driver, clock: peer.clock, versions: peer.versions,
            recorder: peer.reconciler.recorder, log: log,
            fetch: { try await fetches.submit($0) }
        )
        let groups: [[Route]] = [
            UploadRoutes(uploads: uploads, maker: maker, slots: slots, metrics: metrics).routes,
            ContentRoute(reader: content, metrics: metrics).routes,
            KuboContentRoutes(reader: content, scratch: peer.storage.scratch, metrics: metrics)
                .routes,
            ProviderRoutes(localID: peer.id, reader: content).routes,
            EntryRoutes(reader: content).routes,
            FilePlacementRoutes(reader: content, driver: driver, versions: peer.versions).routes,
            CompactionRoutes(compactor: compactor).routes,
            fetches.routes,
            PinStatusRoutes(driver: driver, monitor: monitor, startRepair: startRepair).routes,
            pins.routes,
            ShardRoutes(views: views, liveness: peer.liveness, receipts: peer.receipts).routes,
            DatasetRoutes(views: views, liveness: peer.liveness).routes,
            MemberRoutes(
                localID: peer.id, driver: driver, liveness: peer.liveness, monitor: monitor
            ).routes,
            OperationRoutes(
                localID: peer.id, localName: peer.settings.name, driver: driver, scrubber: scrubber
            ).routes,
            TokenRoutes(
                driver: driver, liveness: peer.liveness, isAuthenticationEnabled: access != nil
            ).routes,
            MonitoringRoutes(monitor: monitor, collector: collector).routes,
            ClusterHealthRoutes(monitor: monitor).routes,
            WorkerRoutes(registry: workers).routes,
            PageRoutes().routes,
        ]
        let freshness = FreshnessGate(driver: driver) { try await peer.reconciler.makeReadable() }
        responder = APIResponder(
            table: RouteTable(Array(groups.joined())),
            pages: PageGuard(
                names: access == nil ? settings.hostNames : nil,
                cors: CORSPolicy(origins: settings.corsOrigins)), access: access,
            rates: settings.requestRate.map(RequestRates.init), phase: { peer.phase },
            resolver: RootResolver(driver: driver), freshness: peer.client == nil ? nil : freshness,
            metrics: metrics, log: log)
        var compatible = responder
        let writes = CompatibleWriteRoutes(
            native: responder.table, pins: pins, reader: content, fetcher: fetcher)
        let statuses = CompatibleStatusRoutes(
            driver: driver, monitor: monitor, fetcher: fetcher, startRepair: startRepair)
        compatible.table = responder.table.overriding(
            writes.routes + statuses.routes + InapplicableRoutes.routes)
        compatibilityResponder = compatible
    }
}

import ClusterCore
import EditService
import Hummingbird
import ImportPipeline
import Logging
import Multiformats
import PeerRuntime
import ShardReading
import ShardStorage
import Telemetry
import UploadService

/// Assembles the API's routes from a peer's parts, and shares those parts with optional interfaces.
package final class APIService: Sendable {
    package let uploads: OpenUploads
    package let maker: UploadMaker
    package let listenerServices: ListenerServices
    package let retention: any BackgroundWorker
    package let resolver: RootResolver
    package let monitor: HealthMonitor
    package let catalog: CatalogRoutes
    package let startRepair: @Sendable () -> Void
    /// Has every route but those of pins, which can lead to a fetch.
    private let partialResponder: APIResponder

    package init(
        peer: LocalPeer, settings: APISettings, reader: BlockReader, scrubber: Scrubber,
        compactor: Compactor, drafts: DraftServices, repairer: Repairer?, workers: WorkerRegistry,
        slabs: SlabPool,
        etcd: EtcdProbes
    ) {
        let (driver, log, metrics) = (peer.driver, peer.log, DaemonMetrics())
        let owners = Owners(driver: driver, fileTokens: settings.fileTokens)
        let access = settings.fileTokens.map { _ in
            AccessControl(owners: owners, driver: driver)
        }
        let slots = UploadSlots(limit: settings.maxUploads, activity: peer.uploadActivity)
        let defaults = DefaultRedundancy(
            replicaCount: settings.defaultReplicas, erasure: settings.defaultErasure)
        let maker = UploadMaker(
            peer: peer.commits, client: peer.client, reader: reader,
            editor: DatasetEditor(peer: peer.commits, reader: reader, drafts: drafts),
            owners: owners, names: NameRule(requiresUniqueNames: settings.requiresUniqueNames),
            slabs: slabs, defaults: defaults,
            defaultShardByteLimit: settings.defaultShardByteLimit,
            compressesByDefault: settings.compressesByDefault,
            refusesWeakerPlacement: settings.refusesWeakerPlacement, log: log)
        self.maker = maker
        uploads = OpenUploads(
            maker: maker, lease: settings.uploadLease,
            sweepInterval: peer.settings.timers.housekeeping,
            onAbandoned: { metrics.uploadAbandoned() })
        let startRepair: @Sendable () -> Void = { repairer?.expedite() }
        self.startRepair = startRepair
        let monitor = HealthMonitor(
            localID: peer.id, driver: driver, liveness: peer.liveness, clock: peer.clock.local,
            isClustered: peer.client != nil, defaults: defaults,
            shardByteCount: settings.defaultShardByteLimit,
            refusesWeakerPlacement: settings.refusesWeakerPlacement, etcd: etcd,
            requiresUniqueNames: settings.requiresUniqueNames,
            tokenFileFailure: settings.tokenFileFailure,
            tokenLinesWithoutScopes: settings.tokenLinesWithoutScopes,
            repairProgress: { repairer?.progress ?? RepairProgress() })
        self.monitor = monitor
        let refusals = RefusalDetails(driver: driver, owners: owners, monitor: monitor)
        let collector = MetricsCollector(
            metrics: metrics, localID: peer.id, driver: driver, monitor: monitor,
            scrubber: scrubber, workers: workers, slots: slots,
            certificateExpiry: settings.certificateExpiry)
        let content = Self.reportingDamage(reader, to: metrics, log: log)
        let rates = settings.requestRate.map(RequestRates.init)
        resolver = RootResolver(driver: driver, reader: content) {
            try await peer.makeReadable()
        }
        let editor = ClaimEditor(
            driver: driver, clock: peer.clock, versions: peer.versions,
            recorder: peer.reconciler.recorder, facts: peer.reconciler.facts, owners: owners,
            names: maker.names,
            attributes: maker.editor.drafts.reader.attributes, undoLimit: settings.undoLimit,
            configuredUndoWindow: settings.defaultUndoWindow,
            log: log)
        let requestLog = RequestLog(log: log)
        let admission = WriteAdmission(
            peer: peer.id, driver: driver, presence: peer.liveness.presence)
        listenerServices = ListenerServices(
            maker: maker, reader: content, slots: slots, slabs: slabs, access: access, rates: rates,
            pages: PageGuard(
                names: settings.hostNames, cors: CORSPolicy(origins: settings.corsOrigins)),
            editor: editor, phase: { peer.phase }, admission: admission, metrics: metrics,
            requestLog: requestLog, refusals: refusals)
        retention = RetentionWorker(
            peer: peer.id, editor: editor, interval: peer.settings.timers.housekeeping
        ) { try await monitor.offlinePeers() }
        let views = StateViews(driver: driver, history: peer.history, monitor: monitor)
        catalog = CatalogRoutes(
            editor: editor, resolver: resolver, views: views, maker: maker,
            lockLimit: settings.lockLimit, defaultDraft: settings.defaultDraft,
            commitInterval: peer.settings.timers.housekeeping)
        let groups: [[Route]] = [
            UploadRoutes(
                uploads: uploads, maker: maker, slots: slots, admission: admission,
                metrics: metrics, monitor: monitor, refusals: refusals
            ).routes,
            catalog.routes,
            EditRoutes(catalog: catalog).routes,
            DraftRoutes(catalog: catalog).routes,
            DraftContentRoutes(catalog: catalog, metrics: metrics).routes,
            PinStatusRoutes(driver: driver, monitor: monitor, startRepair: startRepair).routes,
            ContentRoute(reader: content, metrics: metrics, defaultListing: settings.listing)
                .routes,
            BlockListRoute(reader: content, metrics: metrics).routes,
            EntryRoutes(reader: content).routes,
            FilePlacementRoutes(reader: content, driver: driver).routes,
            Self.clusterRoutes(of: peer, views: views, scrubber: scrubber, shards: reader.shards),
            CompactionRoutes(compactor: compactor).routes,
            TokenRoutes(
                driver: driver, versions: peer.versions,
                revoked: peer.revokedTokens, facts: peer.reconciler.facts,
                isAuthenticationEnabled: access != nil
            ).routes,
            MonitoringRoutes(
                driver: driver, monitor: monitor, collector: collector,
                isVoterReady: etcd.isVoterReady
            ).routes,
            UsageRoutes(driver: driver, owners: owners).routes,
            S3Routes(credentials: settings.s3Credentials).routes,
            WorkerRoutes(registry: workers).routes,
            PageRoutes().routes,
        ]
        partialResponder = Self.makeResponder(
            for: RouteTable(Array(groups.joined())), of: peer, settings: settings, access: access,
            rates: rates,
            resolver: resolver, requestLog: requestLog, admission: admission, refusals: refusals)
    }

    /// - Parameter fetch: Queues a fetch if a request for a pin asks for one.
    package func makeResponder(
        adding routes: [Route], fetch: @escaping @Sendable (APICall) async throws -> Response?
    ) -> APIResponder {
        let pins = PinRoutes(
            editor: listenerServices.editor, publisher: maker.editor.publisher, resolver: resolver,
            fetch: fetch)
        var responder = partialResponder
        responder.table = RouteTable(responder.table.routes + pins.routes + routes)
        return responder
    }

    /// `nil` without access control.
    package func makeRevocationWorker(fetches: any RevocableWork) -> (any BackgroundWorker)? {
        listenerServices.access.map {
            RevocationWorker(access: $0, uploads: uploads, fetches: fetches, maker: maker)
        }
    }

    private static func clusterRoutes(
        of peer: LocalPeer, views: StateViews, scrubber: Scrubber, shards: ShardReader
    ) -> [Route] {
        let (id, driver, liveness) = (peer.id, peer.driver, peer.liveness)
        let monitor = views.monitor
        let groups: [[Route]] = [
            ShardRoutes(views: views, liveness: liveness, receipts: peer.receipts).routes,
            DatasetRoutes(views: views, liveness: liveness).routes,
            MemberRoutes(localID: id, driver: driver, liveness: liveness, monitor: monitor).routes,
            DiskRoutes(
                driver: driver, monitor: monitor,
                recorder: peer.reconciler.recorder
            ).routes,
            MaintenanceRoutes(driver: driver, monitor: monitor).routes,
            OperationRoutes(
                localID: id, localName: peer.settings.name, driver: driver, scrubber: scrubber,
                shards: shards
            ).routes,
            RecoveryRoutes(peer: peer, monitor: monitor).routes,
            AuditRoutes(driver: driver).routes,
        ]
        return Array(groups.joined())
    }

    private static func makeResponder(
        for table: RouteTable, of peer: LocalPeer, settings: APISettings, access: AccessControl?,
        rates: RequestRates?, resolver: RootResolver, requestLog: RequestLog,
        admission: WriteAdmission, refusals: RefusalDetails
    ) -> APIResponder {
        let pages = PageGuard(
            names: access == nil ? settings.hostNames : nil,
            cors: CORSPolicy(origins: settings.corsOrigins))
        let freshness = FreshnessGate(driver: peer.driver) {
            try await peer.makeReadable()
        }
        return APIResponder(
            table: table, pages: pages, access: access,
            localUsers: LocalUsers(workers: peer.storage.workers),
            rates: rates, phase: { peer.phase }, admission: admission,
            resolver: resolver, refusals: refusals,
            freshness: peer.client == nil ? nil : freshness,
            metrics: DaemonMetrics(), requestLog: requestLog, log: peer.log)
    }

    private static func reportingDamage(
        _ reader: BlockReader, to metrics: DaemonMetrics, log: Logger
    ) -> BlockReader {
        var reader = reader
        reader.whenDamaged = { error in
            if case BlockReadError.corrupt = error { metrics.foundCorruptBlock() }
            log.error("cannot read a local block", metadata: ["error": "\(error)"])
        }
        return reader
    }
}

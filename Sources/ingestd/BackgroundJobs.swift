import ClusterCore
import EditService
import PeerRuntime
import ShardReading
import Telemetry

/// Creates the workers that maintain the stored data.
struct BackgroundJobs {
    let scrubber: Scrubber
    let compactor: Compactor
    let drafts: DraftServices
    private(set) var repairer: Repairer?
    /// Runs for each disk while it is online.
    private(set) var maintain: DiskMaintenance = { _, _ in }
    private(set) var all: [any BackgroundWorker]

    init(_ configuration: DaemonConfiguration, peer: LocalPeer, reader: BlockReader) throws {
        let (timers, log) = (configuration.timers, peer.log)
        let budget = RepairBudget(bytesPerSecond: configuration.repairBytesPerSecond)
        scrubber = try Scrubber(
            peer: peer.id, driver: peer.driver, store: peer.storage.store, claims: peer.claims,
            bytesPerSecond: configuration.scrubBytesPerSecond, period: configuration.scrubPeriod,
            log: log)
        compactor = Compactor(
            peer.commits, reader: reader, budget: budget, interval: timers.housekeeping)
        all = [
            scrubber, compactor,
            LayerMerger(peer.commits, reader: reader, interval: timers.housekeeping),
            LostShardRemover(peer.commits, reader: reader, interval: timers.repair),
            Housekeeper(
                peer: peer.id, driver: peer.driver, clock: peer.clock, versions: peer.versions,
                recorder: peer.reconciler.recorder, revokedTokens: peer.revokedTokens,
                interval: timers.housekeeping, log: log),
            LayoutVerifier(
                peer: peer.id, driver: peer.driver, reader: reader,
                recorder: peer.reconciler.recorder, budget: budget, interval: timers.housekeeping,
                log: log),
            IndexBackfill(
                reader: reader, budget: budget, timers: timers,
                publish: { try await IndexPublisher(peer.commits).publish($0, for: $1) }),
        ]
        drafts = DraftServices(peer.commits, reader: reader, interval: timers.housekeeping)
        all += drafts.workers
        if let network = peer.client {
            repairer = Repairer(
                peer.transfers, network: network, reader: reader, scrubber: scrubber,
                budget: budget, gracePeriod: peer.settings.gracePeriod, timers: timers)
        }
        if let repairer { all.append(repairer) }
        if let settings = configuration.backups {
            all.append(
                RegularBackups(
                    settings: settings, dataDirectory: configuration.dataDirectory, peer: peer.id,
                    recovery: peer.reconciler.recovery, workers: peer.storage.workers,
                    metrics: DaemonMetrics(), log: log))
        }
    }
}

import ClusterCore
import EditService
import IngestServer
import PeerRuntime
import ShardReading
import Telemetry

/// Creates the workers that maintain the stored data.
struct BackgroundJobs {
    let scrubber: Scrubber
    let compactor: Compactor
    let drafts: DraftServices
    let repairer: Repairer
    private(set) var all: [any BackgroundWorker]

    /// Runs for each disk while it is online.
    var maintain: DiskMaintenance { { [repairer] in try await repairer.maintain($1) } }

    init(_ configuration: DaemonConfiguration, peer: LocalPeer, reader: BlockReader) throws {
        let (timers, log) = (configuration.timers, peer.log)
        let budget = RepairBudget(bytesPerSecond: configuration.repairBytesPerSecond)
        scrubber = try Scrubber(
            peer.transfers, bytesPerSecond: configuration.scrubBytesPerSecond,
            period: configuration.scrubPeriod)
        peer.report(scrubber)
        repairer = Repairer(peer, reader: reader, scrubber: scrubber, budget: budget)
        compactor = Compactor(
            peer.commits, reader: reader, budget: budget, interval: timers.housekeeping)
        all = [
            scrubber, repairer, compactor,
            LayerMerger(peer.commits, reader: reader, interval: timers.housekeeping),
            LostShardRemover(peer.commits, reader: reader, budget: budget, interval: timers.repair),
            Housekeeper(
                peer: peer.id, driver: peer.driver, clock: peer.clock, versions: peer.versions,
                recorder: peer.reconciler.recorder, revokedTokens: peer.revokedTokens,
                interval: timers.housekeeping, gracePeriod: peer.settings.gracePeriod,
                settlingPeriod: timers.settle, draftLease: configuration.uploadLease, log: log),
            AuditExpiry(
                trail: peer.driver, retention: configuration.auditRetention,
                interval: timers.housekeeping, log: log, deletionTime: peer.clock.deletionTime),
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
        if let settings = configuration.backups {
            all.append(
                RegularBackups(
                    settings: settings, dataDirectory: configuration.dataDirectory, peer: peer.id,
                    driver: peer.driver, tokenFile: configuration.tokenFile,
                    tokenInterval: timers.housekeeping, recovery: peer.reconciler.recovery,
                    workers: peer.storage.workers,
                    metrics: DaemonMetrics(), log: log))
        }
    }
}

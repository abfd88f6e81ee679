import ClusterCore
import EditService
import EtcdSupervisor
import Foundation
import ImportPipeline
import IngestAPI
import IngestServer
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Recovery
import ReplicatedLog
import S3Server
import ServiceLifecycle
import ShardReading
import ShardStorage
import Spill
import Telemetry
import Tracing

/// Puts the parts together and runs them until the process is told to stop.
final class Daemon: Sendable {
    /// How long requests under way may go on after the daemon is told to stop.
    private static let shutdownTimeout = Duration.seconds(60)

    let configuration: DaemonConfiguration
    let log: Logger
    /// Held for the life of the process.
    private let lock: DirectoryLock
    let peer: LocalPeer
    let reader: BlockReader
    let api: DaemonAPI
    let s3: S3Service
    /// `nil` for a machine that is alone.
    private let cluster: ClusterConnection?
    private let responder: PeerResponder?
    /// `nil` where no traces are wanted.
    let tracer: RequestTracer?
    /// Started once the peer is ready.
    private let workers: [any BackgroundWorker]
    private let maintain: DiskMaintenance
    private let keeper: KeyKeeper
    private let names: HolderNames

    /// - Parameter replacesStorage: What this peer had is lost; it goes on with an empty disk.
    init(
        configuration: DaemonConfiguration, replacesStorage: Bool, log: Logger,
        names: HolderNames = HolderNames()
    ) async throws {
        self.names = names
        self.configuration = configuration
        self.log = log
        let directory = configuration.dataDirectory
        guard try FileSystem.loadStatus(directory)?.kind == .directory else {
            throw DaemonError.noDataDirectory(directory)
        }
        lock = try DirectoryLock(directory)
        try AdoptionFiles(in: directory).checkIsRecovered()
        keeper = KeyKeeper(configuration)
        try await keeper.prepare(log)
        let budget = configuration.memory
        let disk = try WorkerPool(name: "disk", threadCount: max(8, budget.processorCount))
        let scratchDirectory = directory + "/scratch"
        try FileSystem.makeDirectory(scratchDirectory)
        let scratch = DiskScratch(
            directory: scratchDirectory, fileLimit: DescriptorBudget.current.scratchFileCount)
        let identity = try PeerIdentity.load(from: directory)
        tracer = configuration.tracesEndpoint.map {
            RequestTracer(
                exporter: SpanExporter(
                    endpoint: $0,
                    source: [
                        "service.name": "ingestd", "service.version": .string(Version.text),
                        "service.instance.id": .string("\(identity.peer)"),
                        "host.name": .string(configuration.machineName),
                    ], log: log))
        }
        // Clients take it as they are made.
        if let tracer { InstrumentationSystem.bootstrap(tracer) }
        let cluster = try configuration.cluster.map { settings in
            try ClusterConnection(
                configuration, settings, identity: identity, workers: disk, log: log)
        }
        self.cluster = cluster
        if let cluster {
            try await cluster.managed?.completeConversion(
                ofStateAt: DataOption.stateFile(in: directory), to: cluster.makeLog)
        }
        let client = cluster?.peers
        let driver = try await PinsetDriver.open(
            path: DataOption.stateFile(in: directory), log: cluster?.makeLog() ?? SoloLog(),
            logger: log)
        let segments = SegmentPool(spareCount: budget.scaled(16))
        let store = try ShardStore(
            dataDirectory: directory, pool: segments,
            workers: disk, scratch: scratch)
        let disks = DiskTable()
        let storage = LocalStorage(
            store: store,
            roots: try RootRecords(
                dataDirectory: directory, workers: disk, journal: store.journal,
                disks: { disks.mirrorTargets }),
            received: try ReceivedShards(dataDirectory: directory, store: store, workers: disk),
            journals: try UploadJournals(dataDirectory: directory), scratch: scratch,
            workers: disk,
            hashers: try WorkerPool(name: "hash", threadCount: budget.processorCount),
            disks: disks)
        peer = LocalPeer(
            identity: identity,
            settings: PeerSettings(
                name: configuration.peerName,
                storageID: try Self.storageID(in: directory, replacing: replacesStorage),
                replacesStorage: replacesStorage,
                gracePeriod: configuration.gracePeriod,
                maxVersion: configuration.maxVersion,
                removedDataFactor: configuration.removedDataFactor, timers: configuration.timers,
                disks: try DiskSettings(
                    configuration, peer: identity.peer, segments: segments,
                    keys: { [keeper] in keeper.status })),
            driver: driver,
            history: LogArchive(
                id: identity.peer, driver: driver,
                snapshots: try SnapshotFiles(dataDirectory: directory), client: client,
                keptCommandCount: configuration.cluster?.keptCommandCount ?? 0, workers: disk,
                log: log),
            storage: storage, client: client,
            gauge: CapacityGauge(
                dataDirectory: directory, limitByteCount: configuration.capacityByteCount,
                headroomByteCount: configuration.headroomByteCount,
                etcd: cluster?.managed?.settings.space),
            log: log)
        // A process that was killed may have made directories without coming to this.
        try FileSystem.synchronizeDirectory(directory)
        reader = BlockReader(
            peer: peer.id, driver: driver, storage: storage, network: client, log: log
        ).holdingLayouts(in: peer.commits)
        let jobs = try BackgroundJobs(configuration, peer: peer, reader: reader)
        maintain = jobs.maintain
        let s3Settings = S3Settings(configuration, identity: identity)
        let service = APIService(
            peer: peer, settings: APISettings(configuration, s3: s3Settings), reader: reader,
            scrubber: jobs.scrubber, compactor: jobs.compactor, drafts: jobs.drafts,
            repairer: jobs.repairer,
            workers: peer.workers,
            slabs: SlabPool(spareCount: budget.scaled(20)),
            etcd: cluster?.probes ?? EtcdProbes())
        api = DaemonAPI(service, peer: peer, reader: reader, configuration: configuration)
        s3 = S3Service(
            service.listenerServices, settings: s3Settings,
            multipartExpiry: configuration.s3.multipartExpiry,
            interval: configuration.timers.housekeeping)
        workers = jobs.all + s3.workers + api.workers
        let reads = PeerReadService(
            reader: reader, makeReadable: { [peer] in try await peer.makeReadable() })
        responder = cluster.map { [peer, api, s3, reader] cluster in
            PeerResponder(
                peer: peer, intake: ShardIntake(peer.transfers), reader: reader,
                reads: { try await reads.respond(to: $0) }, info: { cluster.info },
                forwarded: { await api.responder.respond(toForwarded: $0, $1, context: $2) },
                writes: { try await s3.respond(toForwarded: $0) }, log: log)
        }
    }

    private static func storageID(
        in directory: String, replacing isReplaced: Bool
    ) throws -> StorageID {
        do throws(IdentityError) {
            return try StorageID.load(from: directory)
        } catch {
            guard case .missing = error, isReplaced else { throw error }
            let id = StorageID.random()
            try id.save(to: directory)
            return id
        }
    }

    /// Serves until SIGTERM or SIGINT, then lets requests under way finish.
    func run() async throws {
        let ready = AsyncStream.makeStream(of: Void.self)
        let places = AsyncStream.makeStream(of: PeerPlace.self)
        // They are stopped from the last to the first.
        var services: [any Service] = [JobService(job: maintainProcess)]
        if let etcd = cluster?.managed { services.append(EtcdService(etcd: etcd, peer: peer)) }
        services.append(
            PeerService(
                peer: peer, places: places.stream, work: workBesides, maintain: maintain,
                beforeLeaving: { [etcd = cluster?.managed, peer] in
                    try await etcd?.leave(by: peer.driver)
                },
                whenReady: { ready.continuation.finish() }))
        if let cluster, let responder {
            services.append(
                try peerServer(cluster, responder) { places.continuation.yield($0) })
        } else {
            places.continuation.yield(place())
        }
        if cluster?.needsOtherServers == true {
            services.append(JobService(job: notifyWhileJoining))
        }
        services += try clientServers(after: ready.stream)
        // The last service is the first to be stopped.
        services.append(ShutdownNotice(timeout: Self.shutdownTimeout, log: log))
        var settings = ServiceGroupConfiguration(
            services: services.map {
                .init(
                    service: WatchedService(service: $0, log: log),
                    successTerminationBehavior: .gracefullyShutdownGroup)
            },
            gracefulShutdownSignals: [.sigterm, .sigint], logger: log)
        // What waits for a log that does not come back is cut off in the end.
        settings.maximumGracefulShutdownDuration = Self.shutdownTimeout
        try await ServiceGroup(configuration: settings).run()
    }

    func place(addresses: [String] = []) -> PeerPlace {
        PeerPlace(addresses: addresses, zone: configuration.zone, host: configuration.hostTag)
    }

    /// Jobs that the API needs even without quorum.
    @Sendable private func maintainProcess() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            let trimmer = HeapTrimmer(budget: configuration.memory, workers: peer.storage.workers)
            group.addTask { try await trimmer.run() }
            if let tokens = configuration.tokens {
                group.addTask { [log] in try await tokens.file.watch(log) }
            }
            for case let certificate? in [
                configuration.certificate, configuration.gateway?.certificate,
            ] {
                group.addTask { [log] in try await certificate.watch(log) }
            }
            group.addTask { [self] in try await keeper.run(log) }
            if let cluster {
                group.addTask { [peer] in
                    try await cluster.refreshAddresses(ofMembersIn: peer.driver)
                }
                group.addTask { [log, interval = configuration.timers.history] in
                    try await cluster.reclaimEtcdSpace(every: interval, log: log)
                }
            }
            if let tracer { group.addTask { await tracer.exporter.run() } }
        }
    }

    /// A new peer listens for clients only once a quorum has accepted it. The service manager must not
    /// wait for that, because the operator may start the other servers afterwards.
    @Sendable private func notifyWhileJoining() async throws {
        if try await peer.waitsForQuorumToJoin() { ServiceManager.notifyReady(log: log) }
        try await gracefulShutdown()
    }

    /// What a peer does besides once it is ready.
    @Sendable private func workBesides() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { [self] in try await api.service.uploads.sweep() }
            group.addTask { [self] in try await peer.workers.run(workers) }
            group.addTask { [self] in try await names.follow(peer.driver) }
            group.addTask { [self] in
                try await keeper.recordRotation(of: peer.id, in: peer.driver, log)
            }
            if let etcd = cluster?.managed {
                group.addTask { [self] in try await etcd.steer(by: peer.driver) }
            }
        }
    }

}

enum DaemonError: Error, CustomStringConvertible {
    case noDataDirectory(String)

    var description: String {
        switch self {
        case .noDataDirectory(let path):
            "data directory \(path) does not exist; create it with: ingestd init --data \(path)"
        }
    }
}

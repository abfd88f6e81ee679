import ClusterCore
import Foundation
import Hashing
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Telemetry
import UploadService

/// Updates the gauges for a scrape. It reads counters and never walks the shards.
struct MetricsCollector: Sendable {
    let metrics: DaemonMetrics
    let localID: PeerID
    let driver: any ReplicatedState
    let monitor: HealthMonitor
    let scrubber: Scrubber
    let workers: WorkerRegistry
    let slots: UploadSlots
    let certificateExpiry: @Sendable () -> Int?
    let heap = HeapSampler()

    func scrape() async throws -> String {
        metrics.record(try await monitor.report(refresh: false))
        try await driver.read { recordState($0) }
        let endings = await driver.endings(of: localID)
        for ending in UploadRecord.Ending.allCases {
            metrics.set(.uploads, endings[ending] ?? 0, labels: [("outcome", ending.rawValue)])
        }
        recordProcess()
        metrics.set(.allocatedMemory, await heap.allocatedByteCount())
        return metrics.text()
    }

    private func recordState(_ state: PinsetState) {
        let own = state.member(localID).map(state.summary)
        let holders = state.holders(of: localID)
        metrics.record(holders)
        metrics.set(.capacity, own?.capacityByteCount ?? 0)
        metrics.set(.used, own?.usedByteCount ?? 0)
        metrics.set(.reserved, own?.reservedByteCount ?? 0)
        let replicas = holders.map { state.copyFigures(of: $0.peer) }
        metrics.set(.shortShards, replicas.reduce(0) { $0 + $1.short })
        metrics.set(.damagedCopies, replicas.reduce(0) { $0 + $1.damaged })
        let imports = ImportSurvey(state)
        metrics.set(.imports, imports.runningCount, labels: [("state", "running")])
        metrics.set(.imports, imports.stoppedCount, labels: [("state", "stopped")])
        metrics.set(.roots, state.rootCount)
        metrics.set(.shards, state.shardCount)
        metrics.set(.fragments, holders.reduce(0) { $0 + state.fileCounts(on: $1.peer).fragments })
        metrics.set(.appliedIndex, Int(clamping: state.appliedIndex.rawValue))
        // As in GET /uploads, index, compaction and spare uploads are internal.
        let uploads = state.allOpenUploads.filter(\.isWritable).map(\.options).filter {
            $0.purpose != .index && $0.purpose != .compaction && $0.role != .spare
        }
        metrics.set(.openUploads, uploads.count { $0.coordinator == localID })
        for name in ["up", "draining", "down"] {
            let count = state.members.count { state.summary(of: $0).stateName == name }
            metrics.set(.peers, count, labels: [("state", name)])
        }
    }

    private func recordProcess() {
        for worker in workers.statuses {
            metrics.set(.workerBacklog, worker.backlog, labels: [("worker", worker.name)])
            metrics.set(.workerErrors, worker.errorCount, labels: [("worker", worker.name)])
        }
        metrics.set(.activeUploads, slots.takenCount)
        metrics.set(.scrubEnd, seconds: scrubber.state.endedAt?.timeIntervalSince1970 ?? 0)
        let oldest = scrubber.progress.values.map { $0.verifiedSinceMilliseconds ?? 0 }.min()
        metrics.set(.verifiedSince, seconds: Double(oldest ?? 0) / 1000)
        metrics.set(.certificateEnd, certificateExpiry() ?? 0)
        metrics.set(.build, 1, labels: [("version", Version.text)])
        let hashing = HashService.totals
        metrics.set(.hashedBytes, hashing.hashedByteCount)
        metrics.set(.hashLaneBytes, hashing.laneByteCount)
        metrics.set(.memoryBudget, MemoryBudget.current.byteCount)
        metrics.set(.residentMemory, ProcessFigures.residentByteCount)
        metrics.set(.openFiles, ProcessFigures.openFileCount)
    }
}

extension DaemonMetrics {
    func record(_ report: HealthReport) {
        for state in Health.allCases.map(\.rawValue) {
            self.set(.health, report.health == state ? 1 : 0, labels: [("state", state)])
            self.set(.rootsByHealth, report.roots[state] ?? 0, labels: [("state", state)])
            self.set(.draftsByHealth, report.drafts?[state] ?? 0, labels: [("state", state)])
        }
        for code in HealthIssue.Code.allCases.map(\.rawValue) {
            let count = report.issues.count { $0.code == code }
            self.set(.healthIssues, count, labels: [("code", code)])
        }
        self.set(.unavailableShards, report.shards.unavailable)
        self.set(.codedShards, report.codedShards ?? 0)
        self.set(.repairFiles, report.repair?.files ?? 0)
        self.set(.repairBytes, report.repair?.bytes ?? 0)
        self.set(.repairSeconds, report.repair.map { $0.remainingSeconds ?? -1 } ?? 0)
        self.set(.usableFree, report.capacity?.protectedBytes ?? 0)
        self.set(.usableCapacity, report.capacity?.bytesIfEmpty ?? 0)
        let tolerated = report.toleratedFailures
        self.set(.toleratedFailures, tolerated?.hosts ?? -1, labels: [("domain", "host")])
        self.set(.toleratedFailures, tolerated?.zones ?? -1, labels: [("domain", "zone")])
        if report.disks != nil {
            self.set(.toleratedFailures, tolerated?.disks ?? -1, labels: [("domain", "disk")])
        }
    }

    /// - Parameter holders: Those of this peer.
    func record(_ holders: [PeerRecord]) {
        func set(_ family: MetricFamily, _ value: (PeerRecord) -> Int) {
            replace(
                family,
                with: holders.map {
                    ([("disk", $0.peer.description), ("path", $0.disk?.path ?? "")], value($0))
                })
        }
        set(.diskCapacity, \.capacityByteCount)
        set(.diskUsed, \.usedByteCount)
        set(.diskReserved, \.reservedByteCount)
        set(.diskFiles, \.copyCount)
        set(.diskFailed) { $0.disk?.fault == nil ? 0 : 1 }
    }
}

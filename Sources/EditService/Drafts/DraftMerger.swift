import ClusterCore
import Logging
import PeerRuntime
import Pinset
import ShardPlanner
import Synchronization

/// Runs the merges that are due in all drafts, on the peer that also compacts.
final class DraftMerger: BackgroundWorker {
    private struct Work {
        /// `nil` if all drafts must be examined.
        var changed: Set<DraftID>?
        /// The writes of running merges and of recently failed ones.
        var excluded: Set<UploadID> = []
        var runningCount = 0
    }

    /// Several, so that a long merge does not hold up those of the newest writes.
    private static let concurrencyLimit = 3
    /// Between two examinations of the drafts that have changed.
    private static let pause = Duration.milliseconds(250)
    private static let intervalsAfterFailure = 4

    let monitor = WorkerMonitor(name: "draft-merges")
    private let reader: DraftReader
    private let interval: Duration
    /// Shared by the worker's tasks. The lock is never held across a suspension.
    private let work = Mutex(Work())
    private let wakeUps = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))

    /// - Parameter interval: Between examinations of all drafts.
    init(reader: DraftReader, interval: Duration) {
        self.reader = reader
        self.interval = interval
    }

    private var peer: CommitEnvironment { reader.peer }

    func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask {
                for await hints in await self.peer.driver.effects()
                where hints.isIncomplete || !hints.changes.drafts.isEmpty {
                    self.examine(hints.isIncomplete ? nil : hints.changes.drafts)
                }
            }
            group.addTask {
                while true {
                    try await Task.sleep(for: self.interval)
                    self.examine(nil)
                }
            }
            for await _ in wakeUps.stream {
                for merge in try await claimMerges() { group.addTask { try await self.run(merge) } }
                try await Task.sleep(for: Self.pause)
            }
        }
    }

    private func examine(_ drafts: Set<DraftID>?) {
        work.withLock { work in work.changed = drafts.flatMap { work.changed?.union($0) } }
        wakeUps.continuation.yield()
    }

    private func claimMerges() async throws -> [DraftMerge] {
        let (changed, excluded) = work.withLock { work in
            defer { work.changed = [] }
            return (work.changed, work.excluded)
        }
        let (due, postponed) = try await peer.driver.read {
            [id = peer.id, now = LogTime.wallClock()] state -> ([DraftMerge], [DraftID]) in
            guard CompactionMachine.isResponsible(id, in: state) else { return ([], []) }
            let drafts = changed?.compactMap(state.draft) ?? state.allDrafts
            let all = DraftMerge.due(in: drafts, of: state, at: now, excluding: excluded)
            return (
                all.filter { !$0.isPremature(in: state, at: now) },
                all.filter { $0.isPremature(in: state, at: now) }.map(\.draft)
            )
        }
        if !postponed.isEmpty { examine(Set(postponed)) }
        return work.withLock { work in
            monitor.setBacklog(work.runningCount + due.count + postponed.count)
            let claimed = due.prefix(Self.concurrencyLimit - work.runningCount)
            work.changed?.formUnion(due.dropFirst(claimed.count).map(\.draft))
            work.excluded.formUnion(claimed.flatMap(\.writes).map(\.id))
            work.runningCount += claimed.count
            return Array(claimed)
        }
    }

    private func run(_ merge: DraftMerge) async throws {
        monitor.setProgress("merging \(merge.writes.count) writes")
        var isPostponed = false
        let hasSucceeded = try await monitor.attempt(
            "cannot merge the writes of a draft; retrying", log: peer.log
        ) {
            do {
                if try await DraftMergeJob(merge, reader: reader).run() { monitor.recordSuccess() }
            } catch let refused as CommandRefused where refused.refusal == .weakerPlacement {
                // A holder has failed, and the state may not know that yet.
                isPostponed = true
            }
        }
        work.withLock { $0.runningCount -= 1 }
        if isPostponed || !hasSucceeded {
            examine([])
            try await Task.sleep(for: interval * Self.intervalsAfterFailure)
        }
        work.withLock { $0.excluded.subtract(merge.writes.map(\.id)) }
        examine([merge.draft])
    }
}

import AsyncSupport
import DatasetIndex
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// Builds the indexes of layers whose index is missing, unchecked or without an intact replica.
package struct IndexBackfill: BackgroundWorker {
    /// Stores an index and attaches it to a layer.
    package typealias Publish =
        @Sendable (IndexReader, _ layout: UploadID) async throws -> Void

    private static let pageCount = 256

    package let monitor = WorkerMonitor(name: "index")
    private let catalog: IndexCatalog
    private let budget: RepairBudget
    private let timers: Timers
    private let publish: Publish

    package init(
        reader: BlockReader, budget: RepairBudget, timers: Timers, publish: @escaping Publish
    ) {
        catalog = reader.indexes
        self.budget = budget
        self.timers = timers
        self.publish = publish
    }

    private var environment: ReadEnvironment { catalog.environment }

    package func run() async throws {
        var schedule = BackfillSchedule(retryDelay: timers.repairRetry)
        let start = ContinuousClock.now
        while true {
            try await Task.sleep(for: timers.repair)
            guard environment.driver.isLogReachable else { continue }
            let assigned = try await assignedLayouts()
            var backlog = assigned.count
            monitor.setBacklog(backlog)
            for layout in schedule.due(of: assigned, at: start.duration(to: .now)) {
                var isBuilt = false
                try await monitor.attempt("cannot build a dataset index", log: environment.log) {
                    isBuilt = try await buildUnlessLost(layout)
                }
                if isBuilt {
                    backlog -= 1
                } else {
                    schedule.postpone(layout, at: start.duration(to: .now))
                }
                monitor.setBacklog(backlog)
            }
        }
    }

    private func assignedLayouts() async throws -> [UploadID] {
        var assigned: [UploadID] = []
        var cursor: UploadID?
        repeat {
            let (own, last) = try await environment.driver.read {
                [cursor] state -> ([UploadID], UploadID?) in
                let page = state.layoutsNeedingIndex(
                    after: cursor, lost: environment.downPeers(in: state), limit: Self.pageCount
                ).map(\.layout)
                return (
                    page.filter { Self.builder(of: $0, in: state) == environment.peer }, page.last
                )
            }
            assigned += own
            cursor = last
        } while cursor != nil
        return assigned
    }

    /// A peer with the first shard, which spreads the work and keeps some of it local.
    private static func builder(of layout: UploadID, in state: PinsetState) -> PeerID? {
        let copies = state.shard(ofUpload: layout, number: 0)?.copies ?? []
        let holder = copies.lazy.compactMap { state.peer($0.peer) }.first { $0.status == .up }
        return holder?.owner ?? state.firstPeerUp
    }

    /// - Returns: `false` if a lost shard prevents it, which `health` reports already.
    private func buildUnlessLost(_ layout: UploadID) async throws -> Bool {
        do {
            try await build(layout)
            return true
        } catch  where error is BlockUnavailable || error is BlockDamaged {
            if try await environment.driver.read({ $0.lostShards(ofLayout: layout).isEmpty }) {
                throw error
            }
            return false
        }
    }

    private func build(_ layout: UploadID) async throws {
        guard let layer = try await environment.driver.read({ $0.indexedLayers([layout]).first })
        else { return }
        monitor.setProgress("indexing \(layer.root)")
        var derivation = IndexDerivation(layer, catalog: catalog)
        (derivation.budget, derivation.usesUncheckedIndex) = (budget, false)
        let index = try await derivation.complete()
        // The upload may have reused a dead block that only the previous index lists.
        let mustWait = try await environment.driver.read { state in
            state.index(ofLayout: layout) != nil && state.holder(layout) == nil
                && index.entryCount < state.layer(layout)?.blockCount ?? 0 && state.isBase(layout)
        }
        if mustWait { throw LayerInUse(root: layer.root) }
        try await publish(index, layout)
        environment.log.info(
            "built a dataset index",
            metadata: ["root": "\(layer.root)", "blocks": "\(index.entryCount)"])
        monitor.recordSuccess()
    }
}

private struct LayerInUse: Error, CustomStringConvertible {
    let root: CID

    var description: String {
        "an open upload uses the layer of \(root); its index is replaced after that upload"
    }
}

/// Decides when to build each missing index.
struct BackfillSchedule {
    private let retryDelay: Duration
    private var pending: [UploadID: (due: Duration, backoff: Backoff)] = [:]

    init(retryDelay: Duration) {
        self.retryDelay = retryDelay
    }

    /// A layout is not due the first time it is listed: its upload may be about to attach the index.
    mutating func due(of layouts: [UploadID], at now: Duration) -> [UploadID] {
        let previous = pending
        pending = [:]
        for layout in layouts {
            pending[layout] =
                previous[layout] ?? (now, Backoff(first: retryDelay, limit: retryDelay * 16))
        }
        return layouts.filter { layout in previous[layout].map { $0.due <= now } ?? false }
    }

    mutating func postpone(_ layout: UploadID, at now: Duration) {
        guard let delay = pending[layout]?.backoff.next() else { return }
        pending[layout]?.due = now + delay
    }
}

import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardReading

/// Reads the shards of a root that was added again, so that its previous shards can be released.
///
/// A failed read makes the holders check their files. If the layout is then unreadable,
/// housekeeping returns the root to its previous one. The first peer that is up does this work.
package struct LayoutVerifier: BackgroundWorker {
    private static let batchByteCount = 2 << 20

    package let monitor = WorkerMonitor(name: "layout-verification")
    private let peer: PeerID
    private let driver: any ReplicatedState
    private let shards: ShardReader
    private let recorder: RootRecorder
    private let budget: RepairBudget
    private let interval: Duration
    private let log: Logger

    package init(
        peer: PeerID, driver: any ReplicatedState, reader: BlockReader, recorder: RootRecorder,
        budget: RepairBudget, interval: Duration, log: Logger
    ) {
        self.peer = peer
        self.driver = driver
        self.recorder = recorder
        self.budget = budget
        self.interval = interval
        self.log = log
        shards = reader.shards
    }

    package func run() async throws {
        var verified: Set<CID> = []
        while true {
            try await Task.sleep(for: interval)
            let pending = try await driver.read { [peer] state -> [UnverifiedLayout] in
                let isDue = state.firstPeerUp == peer && !state.modes.contains(.readOnly)
                return isDue ? state.unverifiedLayouts : []
            }
            verified.formIntersection(pending.flatMap(\.shards))
            if pending.isEmpty { monitor.recordSuccess(count: 0) }
            for (number, layout) in pending.enumerated() {
                monitor.setBacklog(pending.count - number)
                try await monitor.attempt(
                    "cannot verify the new shards of a root; keeping the previous ones", log: log
                ) { try await replacePrevious(with: layout, verified: &verified) }
            }
            monitor.setBacklog(0)
        }
    }

    private func replacePrevious(with layout: UnverifiedLayout, verified: inout Set<CID>)
        async throws
    {
        monitor.setProgress("verifying \(layout.root)")
        for shard in layout.shards where !verified.contains(shard) {
            try await shards.scan(shard) { try await read($0.map(\.location)) }
            verified.insert(shard)
        }
        try await driver.perform(.confirmLayout(layout.root, layout: layout.layout))
        try await recorder.record(layout.root)
        monitor.recordSuccess()
    }

    private func read(_ blocks: [LocatedBlock]) async throws {
        var rest = blocks[...]
        while !rest.isEmpty {
            let batch = rest.prefix(reaching: Self.batchByteCount) { $0.byteCount }
            rest = rest.dropFirst(batch.count)
            _ = try await shards.blocks(Array(batch))
            try await budget.spend(batch.reduce(0) { $0 + $1.byteCount })
        }
    }
}

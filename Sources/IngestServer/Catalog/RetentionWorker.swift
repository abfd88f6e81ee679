import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import Pinset
import Synchronization

/// Applies the retention rules of the datasets' policies. The first peer that is up does so for
/// the cluster.
///
/// The rules count from the versions' own dates, so time alone changes no verdict. The worker
/// therefore visits only datasets that have changed.
final class RetentionWorker: BackgroundWorker {
    private struct Backlog {
        var needsAll = true
        var roots: Set<CID> = []
        /// Their pass failed, or their verdicts depend on peers that may return.
        var datasets: Set<DatasetID> = []
    }

    let monitor = WorkerMonitor(name: "retention")
    private let peer: PeerID
    private let editor: ClaimEditor
    private let offlinePeers: @Sendable () async throws -> Set<PeerID>
    private let interval: Duration
    /// Changes arrive while a pass runs.
    private let backlog = Mutex(Backlog())

    init(
        peer: PeerID, editor: ClaimEditor, interval: Duration,
        offlinePeers: @escaping @Sendable () async throws -> Set<PeerID>
    ) {
        self.peer = peer
        self.editor = editor
        self.interval = interval
        self.offlinePeers = offlinePeers
    }

    func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask {
                for await hints in await self.editor.driver.effects() {
                    self.note(hints.isIncomplete ? nil : hints.changes.roots)
                }
            }
            while true {
                try await Task.sleep(for: interval)
                try await monitor.attempt("cannot apply retention; retrying", log: editor.log) {
                    try await runOnce()
                }
            }
        }
    }

    /// - Parameter roots: `nil` if anything may have changed.
    func note(_ roots: Set<CID>?) {
        backlog.withLock {
            if let roots { $0.roots.formUnion(roots) } else { $0.needsAll = true }
        }
    }

    func runOnce() async throws {
        let ids = try await editor.driver.read { takeBacklog(in: $0) }
        defer { monitor.setBacklog(backlog.withLock { $0.datasets.count }) }
        guard !ids.isEmpty, let now = try await editor.clock.deletionTime() else { return }
        try await ids.forEachDespiteFailures { id in
            guard try await prune(id, at: now)?.dependsOnHealth != true else { return }
            backlog.withLock { _ = $0.datasets.remove(id) }
        }
    }

    /// The datasets to visit. They stay in the backlog until their pass has succeeded.
    private func takeBacklog(in state: PinsetState) -> [DatasetID] {
        backlog.withLock { backlog in
            guard state.firstPeerUp == peer, !state.modes.contains(.readOnly) else {
                backlog = Backlog()
                return []
            }
            let changed = backlog.roots.flatMap(state.claims(on:)).compactMap(state.dataset(of:))
            backlog.datasets.formUnion(changed.filter { !$0.policy.retention.isEmpty }.map(\.id))
            if backlog.needsAll { backlog.datasets.formUnion(state.datasetsWithRetention) }
            (backlog.needsAll, backlog.roots) = (false, [])
            return backlog.datasets.sorted()
        }
    }

    private func prune(_ id: DatasetID, at now: LogTime) async throws -> PrunePlan? {
        let offline = try await offlinePeers()
        // The rules may have just been changed through another peer.
        let plan = try await editor.driver.read(.linearizable) { state -> PrunePlan? in
            guard let rules = state.dataset(id)?.policy.retention, !rules.isEmpty else {
                return nil
            }
            return PrunePlan(id, rules, in: state, offline: offline, at: now)
        }
        guard let plan, !plan.isBlocked, !plan.removed.isEmpty else { return plan }
        let window = try await editor.driver.read { $0.dataset(id)?.policy.undoDuration }
        let end = try await editor.end(
            ofUndoWindow: window ?? ClaimEditor.defaultUndoWindow, for: nil)
        try await plan.apply(with: editor, until: end)
        monitor.recordSuccess(count: plan.removed.count)
        for claim in plan.removed {
            editor.log.notice(
                "retention removed a version; `ingest-cli dataset restore` can undo this for a while",
                metadata: [
                    "version": "\(claim.reference)", "root": "\(claim.root)",
                    "until": "\(WallTime(milliseconds: end?.millisecondsSinceEpoch ?? 0))",
                    "owner": "\(claim.owner ?? PinsetState.noOwner)",
                ])
        }
        return plan
    }
}

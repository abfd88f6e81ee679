import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

/// Finishes a recovery on every reachable peer, so that automatic deletions resume.
struct RecoveryRoutes: Sendable {
    let peer: LocalPeer
    let monitor: HealthMonitor

    var routes: [Route] {
        [
            Route(.post, FinishedRecovery.path, scopes: [.admin], freshness: .current) {
                try .json(await finish(RecoveryParameters(parsing: $0.query())))
            }
        ]
    }

    /// Lost shards count because unlisted files may have their blocks, as after a compaction.
    private func obstacle(in model: HealthModel) async throws -> HealthReport.Issue? {
        if let issue = model.recoveryIssues.first { return issue.document }
        guard !model.recoveringPeers.isEmpty else { return nil }
        var issue = try await monitor.report(refresh: false).issues.first {
            $0.code == HealthIssue.Code.shardsLost.rawValue
        }
        issue?.remedy += ", or add --force"
        return issue
    }

    private func finish(_ parameters: RecoveryParameters) async throws -> FinishedRecovery {
        var observed = try await monitor.reachability(refresh: true)
        observed.disk = peer.diskStatus
        let model = HealthModel(observed)
        if !parameters.isForced, let issue = try await obstacle(in: model) {
            throw Problem(
                .conflict, "the recovery was not finished: \(issue.message); \(issue.remedy)")
        }
        let pending = model.recoveringPeers
        if !pending.isEmpty {
            try await peer.driver.perform(.noteRecoveryFinish)
        }
        for member in observed.members where pending.contains(member.peer) {
            if member.peer == peer.id {
                try await peer.finishRecovery()
            } else {
                try await peer.client?.finishRecovery(on: member)
            }
        }
        return FinishedRecovery(
            finished: pending.map(\.description),
            unreachable: model.offline.sorted().map(\.description), unseen: model.unseenDisks)
    }
}

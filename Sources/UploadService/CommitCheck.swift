import ClusterCore
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

/// Compares an upload that is about to commit with an existing pin of the same root.
struct CommitCheck {
    let peer: LocalPeer
    let upload: UploadID

    /// The commit in a form that the active cluster version can apply.
    ///
    /// - Throws: `UpgradeRequired` if version 1, which replaces a pin, would weaken it.
    func compatibleForm(of commit: UploadCommit) async throws -> UploadCommit {
        if try await peer.driver.read(.plain, { $0.clusterVersion }) >= 2 { return commit }
        await catchUp()
        let losses = try await peer.driver.read { [upload] in $0.lossesWithoutMerge(upload, commit)
        }
        var commit = commit
        if losses.isEmpty {
            commit.intent = nil
        } else {
            try await peer.versions.require(
                version: 2,
                for: "\(commit.root) is already pinned and was left unchanged: adding it again "
                    + "without losing its \(losses.joined(separator: ", "))")
        }
        return commit
    }

    /// - Throws: If the expiry has passed, or cannot take effect because the pin lasts longer.
    func checkExpiry(_ end: LogTime, of root: CID) async throws {
        guard end > .wallClock() else {
            throw Problem(
                .badParameter,
                "expire-at has passed during the upload; repeat it with a later time, or with "
                    + "expire-in, which counts from the end of the upload")
        }
        await catchUp()
        let pin = try await peer.driver.read { $0.root(root) }
        guard let pin, pin.options.expireAt.map({ $0 > end }) ?? true else { return }
        let lifetime = pin.options.expireAt.map {
            "until \(WallTime(milliseconds: $0.millisecondsSinceEpoch))"
        }
        throw Problem(
            .pinnedLonger,
            "\(root) is already pinned \(lifetime ?? "permanently"), and an add never shortens a "
                + "lifetime; omit the expiry, or change it with `ingest-cli pin update`")
    }

    /// Another peer may have just pinned the root. If the log is unreachable, the commit waits.
    private func catchUp() async { _ = await peer.driver.catchUp(within: .seconds(2)) }
}

import ReplicatedLog

extension HealthModel {
    var etcdStorageIssues: [HealthIssue] {
        let storage = observed.etcdStorage
        var issues: [HealthIssue] = []
        if storage.isFull {
            let remedy =
                storage.isManaged
                ? "wait a minute while the leader compacts and defragments it; if this persists, "
                    + "raise cluster.etcd-quota on every server and restart them in turn"
                : "as etcd's root user, run `etcdctl compact REVISION`, `etcdctl defrag --cluster` "
                    + "and `etcdctl alarm disarm`; then enable etcd's auto-compaction or raise its quota"
            issues.append(
                HealthIssue(
                    code: .etcdFull,
                    message: "etcd has exceeded its space quota (NOSPACE), so writes fail",
                    remedy: remedy))
        }
        if let refusal = storage.compactionRefusal {
            issues.append(
                HealthIssue(
                    code: .etcdCompactionRefused,
                    message:
                        "etcd refuses compaction (\(refusal)), so it can grow until writes fail",
                    remedy: "enable etcd's auto-compaction and set cluster.etcd-compact to false, "
                        + "or grant this server's etcd user the root role",
                    peers: [observed.observer]))
        }
        return issues
    }

    var etcdStorageNotes: [String] {
        let storage = observed.etcdStorage
        guard storage.isCompactionSuspended, storage.compactionRefusal == nil else { return [] }
        return [
            "etcd has keys of other applications, or hides keys from this server, so ingestd compacts "
                + "it only when it is out of space, which interrupts writes; enable etcd's "
                + "auto-compaction and set cluster.etcd-compact to false"
        ]
    }
}

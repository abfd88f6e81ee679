import EditService
import PeerRuntime
import Pinset

/// Makes automatic commits, aborts abandoned multipart uploads, and retires the attribute tables of
/// cluster version 3. The first peer that is up does so for the cluster.
struct BucketMaintenance: BackgroundWorker {
    let monitor = WorkerMonitor(name: "s3-maintenance")
    let store: BucketStore
    let multipartExpiry: Duration
    let interval: Duration

    func run() async throws {
        while true {
            try await Task.sleep(for: interval)
            try await monitor.attempt(
                "cannot maintain the S3 buckets; retrying", log: store.maker.log
            ) {
                try await runOnce(now: .wallClock())
            }
        }
    }

    func runOnce(now: LogTime) async throws {
        let due = try await store.driver.read {
            [peer = store.maker.peer.id] state -> [(Draft, Dataset)] in
            guard state.firstPeerUp == peer, !state.modes.contains(.readOnly) else { return [] }
            return state.allDrafts.compactMap { draft in
                state.dataset(draft.id.dataset).flatMap {
                    isDue(draft, of: $0, in: state, now: now) ? (draft, $0) : nil
                }
            }
        }
        let wall = LogTime.wallClock()
        guard !due.isEmpty, let certain = try await store.maker.peer.clock.deletionTime() else {
            return
        }
        let lag = Duration.milliseconds(max(0, wall.milliseconds - certain.milliseconds))
        try await due.forEachDespiteFailures { draft, dataset in
            let isMultipart = MultipartUpload.id(ofDraft: draft.id.name) != nil
            if isMultipart, Self.idleTime(of: draft, at: now) - lag < multipartExpiry { return }
            if draft.id.name == AttributeTable.draft {
                try await store.drafts.reader.attributes.migrateVersions(of: dataset.id)
            }
            if draft.isInternal {
                try await discard(draft, of: dataset)
            } else {
                try await commit(dataset)
            }
            monitor.recordSuccess()
        }
    }

    private func isDue(_ draft: Draft, of dataset: Dataset, in state: PinsetState, now: LogTime)
        -> Bool
    {
        let idle = Self.idleTime(of: draft, at: now)
        switch draft.id.name {
        case AttributeStore.objectDraft:
            guard state.isAutomaticCommitDue(for: draft, at: now, interval: interval) else {
                return false
            }
            // Committing an unavailable draft would make the newest version unavailable.
            return state.census(of: draft, offline: state.downPeers).unreadable == 0
        case AttributeTable.draft:
            // A commit that began before the activation has written its rows, and is no version yet.
            return !state.allOpenUploads.contains {
                $0.options.request?.commitsDraft == true && $0.options.request?.isEdit == false
            }
        default: return MultipartUpload.id(ofDraft: draft.id.name) != nil && idle >= multipartExpiry
        }
    }

    private static func idleTime(of draft: Draft, at time: LogTime) -> Duration {
        .milliseconds(time.milliseconds - draft.updatedAt.milliseconds)
    }

    private func commit(_ dataset: Dataset) async throws {
        var destination = try await store.destination(
            in: DraftBucket(dataset: dataset, draft: DraftID.objects), for: nil)
        var limited = destination
        limited.quotaByteCount = try await store.maker.owners.quota(of: dataset.owner)
        // The quota is checked only beforehand, because every pass would repeat a refused commit.
        if try await store.maker.editor.isOverdrawn(limited) { return }
        destination.options.request?.message = "automatic commit"
        let document = try await store.maker.editor.commit(destination).document
        store.maker.log.notice(
            "committed an S3 draft automatically",
            metadata: ["dataset": "\(dataset.name)", "root": "\(document.root ?? "")"])
    }

    private func discard(_ draft: Draft, of dataset: Dataset) async throws {
        guard try await store.discardIfUnchanged(draft),
            let upload = MultipartUpload.id(ofDraft: draft.id.name)
        else { return }
        store.maker.log.notice(
            "aborted an abandoned S3 multipart upload",
            metadata: ["dataset": "\(dataset.name)", "upload": "\(upload)"])
    }
}

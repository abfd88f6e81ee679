import Logging
import PeerRuntime
import Pinset
import UploadService

/// Aborts the requests, fetches and open uploads that revoked tokens have on this peer.
struct RevocationWorker: BackgroundWorker {
    private static let interval = Duration.seconds(2)

    let monitor = WorkerMonitor(name: "revocation")
    let access: AccessControl
    let uploads: OpenUploads
    let fetcher: PinFetcher
    let maker: UploadMaker

    func run() async throws {
        while true {
            try await Task.sleep(for: Self.interval)
            try await monitor.attempt("cannot abort the work of a revoked token", log: maker.log) {
                try await runOnce()
            }
        }
    }

    func runOnce() async throws {
        try await access.closeConnectionsOfRevokedTokens()
        // An empty token file is probably an accident, and an abort cannot be undone.
        guard !access.file.current().isEmpty else { return }
        try await cancelFetches()
        try await abortUploads()
    }

    private func cancelFetches() async throws {
        let jobs = try await fetcher.jobs().filter { !$0.state.isFinal }
        let revoked = try await maker.owners.revoked(among: Set(jobs.compactMap(\.owner)))
        // Newest first, so that no queued job takes the place of a cancelled one.
        for job in jobs.reversed() where job.owner.map(revoked.contains) == true {
            try await fetcher.cancel(job.id)
            monitor.recordSuccess()
        }
    }

    private func abortUploads() async throws {
        let open = try await maker.peer.driver.read { [local = maker.peer.id] state in
            state.clientUploads { $0.coordinator == local && $0.owner != nil }
        }
        let revoked = try await maker.owners.revoked(among: Set(open.compactMap(\.options.owner)))
        for upload in open {
            guard let owner = upload.options.owner, revoked.contains(owner) else { continue }
            do {
                try await uploads.using(upload.id) {
                    try await $0.abort(reason: "\(UploadServiceError.tokenRevoked(owner: owner))")
                }
                monitor.recordSuccess()
            } catch {
                // Closing its connection may have aborted it already.
                if try await maker.record(of: upload.id)?.isOpen == true { throw error }
            }
        }
    }
}

import FileImport
import IngestAPI

/// Follows the commit of an upload, which takes minutes for hundreds of millions of blocks.
struct CommitWatch: Sendable {
    let client: ServiceClient
    let upload: String
    let meter: ProgressMeter

    /// Shows the commit's progress until the task is cancelled.
    func show() async {
        // Sleeping fails only on cancellation.
        while (try? await Task.sleep(for: .seconds(1))) != nil { _ = await poll() }
    }

    /// Waits for a commit whose request has failed, as when it outlasts a timeout. The service
    /// continues it regardless.
    ///
    /// - Returns: `false` if none was running, or if it has not advanced within `timeout`.
    func awaitEnd(timeout: Duration) async throws -> Bool {
        var last: (progress: UploadStatus.Commit, since: ContinuousClock.Instant)?
        while let progress = await poll() {
            if progress != last?.progress { last = (progress, .now) }
            guard let last, last.since.duration(to: .now) < timeout else { return false }
            try await Task.sleep(for: .seconds(1))
        }
        return last != nil
    }

    /// A failure counts as no commit. The upload's own requests report what is wrong.
    private func poll() async -> UploadStatus.Commit? {
        guard let progress = try? await client.upload(upload).commit else { return nil }
        let share = Double(progress.done) / Double(max(1, progress.total))
        let step = progress.step == UploadStatus.Commit.indexing ? "indexing" : "verifying"
        meter.step = "\(step) blocks, \(Int(min(99, max(0, 100 * share))))%"
        return progress
    }
}

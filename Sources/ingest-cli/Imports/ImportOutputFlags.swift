import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

/// Follows an import until it ends, and prints its result.
struct ImportOutputFlags: ParsableArguments {
    private static let longestPoll = Duration.milliseconds(500)
    private static let patience = Duration.seconds(300)
    /// Far longer than the peers take between two reports of their progress.
    private static let idleSeconds = 300

    @Flag(name: [.customShort("Q"), .long], help: "Print only the root CID of the newest version.")
    var quieter = false

    @Flag(inversion: .prefixedNo, help: "Show progress. Default: only on a terminal.")
    var progress: Bool?

    /// - Parameter capacity: What fitted before the import began.
    func follow(
        _ started: ImportDocument, _ client: ServiceClient, _ service: ServiceOptions,
        capacity: CapacityDocument? = nil
    )
        async throws
    {
        let job: ImportDocument
        do {
            defer { Console.shared.removeBar() }
            job = try await wait(for: started, client, capacity)
        } catch {
            Console.notify(
                "the import continues; follow it with ingest-cli imports watch \(started.id)")
            throw error
        }
        Self.name(job.warnings ?? [], of: job.warned ?? 0, as: "check")
        Self.name(job.skips, of: job.skipped, as: "left out")
        Self.name(job.failures, of: job.failed, as: "cannot import")
        if job.state == .done, let root = job.root {
            try service.report(job, as: quieter ? root : Self.summary(of: job))
            if Console.shared.outputIsTerminal, !quieter, !service.isJSON {
                try await Self.printStored(by: job, client)
            }
        } else if service.isJSON {
            try Console.shared.printLine(JSONBody.encode(job))
        }
        if let outcome = Self.outcome(of: job) { throw outcome }
    }

    /// `nil` after a complete success.
    static func outcome(of job: ImportDocument) -> CommandOutcome? {
        let failed = "\(job.failed.counting("object")) failed"
        let kept =
            job.keptBytes.flatMap { $0 > 0 ? $0 : nil }.map {
                "; \(ByteCountText.text($0)) are kept for a rerun, or until ingest-cli imports "
                    + "cancel \(job.id)"
            } ?? ""
        switch job.state {
        case .done:
            if job.failed > 0 { return CommandOutcome(.partial, "\(failed); rerun to retry") }
            guard job.skipped > 0 else { return nil }
            return CommandOutcome(.partial, "left out \(job.skipped.counting("path"))")
        case .incomplete:
            return CommandOutcome(
                .partial,
                "\(failed), so nothing was committed; --keep-going commits the rest\(kept)")
        case .failed:
            return CommandOutcome(
                job.errorCode == ErrorCode.noSpace.rawValue ? .noSpace : .refused,
                "import \(job.id) has failed: \(job.error ?? "")\(kept)")
        default: return CommandOutcome(.refused, "import \(job.id) was cancelled")
        }
    }

    static func progressText(of job: ImportDocument) -> String {
        guard job.state != .listing else { return "" }
        return "\(job.fetchedObjects) of \(job.objects.counting("object")), "
            + "\(ByteCountText.text(job.fetchedBytes)) of "
            + ByteCountText.text(max(job.bytes, job.fetchedBytes))
    }

    /// The mean rate since the start. `nil` unless the import is fetching.
    static func activityText(of job: ImportDocument) -> String? {
        guard job.state == .fetching else { return nil }
        if ProgressText.secondsSince(job.updated) > idleSeconds {
            return ProgressText.idle(since: job.updated)
        }
        let rate = job.fetchedBytes / Int(max(1, job.updated.seconds - job.created.seconds))
        guard rate > 0 else { return nil }
        let left = job.bytes > job.fetchedBytes ? (job.bytes - job.fetchedBytes) / rate : nil
        return ProgressText.speed(rate, secondsLeft: left)
    }

    private func wait(
        for started: ImportDocument, _ client: ServiceClient, _ capacity: CapacityDocument?
    ) async throws
        -> ImportDocument
    {
        var (job, delay) = (started, Duration.milliseconds(20))
        var retries = Retries(
            patience: Self.patience, waitsForService: true, notify: Console.notify)
        var output = ProgressOutput(isWanted: progress)
        while !job.state.isFinal {
            let peers = job.peers.isEmpty ? "" : " on \(job.peers.count.counting("server"))"
            let text =
                "\(job.state)\(peers)  \(Self.progressText(of: job))  \(Self.activityText(of: job) ?? "")"
            output.show(bar: { String(text.prefix($0)) }, line: { text })
            try await Task.sleep(for: delay)
            delay = min(delay * 1.1, Self.longestPoll)
            do {
                let current = try await client.importJob(job.id)
                if !current.state.isFinal, let error = current.error, error != job.error {
                    Console.notify("retrying: \(error)")
                }
                if job.bytes == 0, let warning = capacity?.warning(forByteCount: current.bytes) {
                    Console.shared.warn(warning)
                }
                job = current
                retries.noteProgress()
            } catch let error as ClientError {
                try await retries.wait(after: error)
            }
        }
        return job
    }

    private static func printStored(by job: ImportDocument, _ client: ServiceClient) async throws {
        guard let stored = await TransferSummary.describe(job.root, client) else { return }
        let size = TransferSummary.size(
            fileCount: stored.files.map { Int(clamping: $0) },
            byteCount: Int(clamping: stored.logicalBytes))
        let duration = Duration.seconds(max(1, job.updated.seconds - job.created.seconds))
        try Console.shared.printLine("\(size); imported in \(TransferSummary.text(of: duration))")
        try Console.shared.printLine(TransferSummary.protection(of: stored))
    }

    private static func summary(of job: ImportDocument) -> String {
        let fetched = "\(job.fetchedObjects) fetched (\(ByteCountText.text(job.fetchedBytes)))"
        let counts = [
            (job.unchanged, "unchanged"), (job.removed, "removed"), (job.failed, "failed"),
        ]
        .filter { $0.0 > 0 }.map { "\($0) \($1)" }
        return "\(job.dataset)@\(job.version ?? 0) \(job.root ?? ""): "
            + ((job.changed == true ? [] : ["no change"]) + [fetched] + counts).joined(
                separator: ", ")
    }

    private static func name(_ named: [ImportDocument.Omission], of count: Int, as verb: String) {
        for item in named { Console.shared.warn("\(verb) \(item.path): \(item.reason)") }
        if count > named.count {
            Console.shared.warn("\(verb) \(count - named.count) more, which the servers' logs name")
        }
    }
}

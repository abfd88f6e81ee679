import IngestAPI
import IngestClient
import ShardPlanner

/// The lines with which `add`, `put`, `import` and `get` end on a terminal.
enum TransferSummary {
    /// `7,507 files, 328 MiB; sent 41 MiB in 6 s`.
    static func amounts(of outcome: SourceUpload.Outcome, took duration: Duration) -> String {
        let byteCount =
            outcome.totals.contentByteCount ?? Int(clamping: outcome.root.cumulativeByteCount)
        return size(fileCount: outcome.totals.fileCount, byteCount: byteCount)
            + "; sent \(ByteCountText.text(outcome.sentByteCount)) in \(text(of: duration))"
    }

    static func size(fileCount: Int?, symlinkCount: Int = 0, byteCount: Int) -> String {
        let symlinks = symlinkCount > 0 ? symlinkCount.grouped("symlink") : nil
        return [fileCount?.grouped("file"), symlinks, ByteCountText.text(byteCount)]
            .compactMap(\.self).joined(separator: ", ")
    }

    /// `0.4 s`, `6 s`, `12 min 5 s` or `30 h 2 min`.
    static func text(of duration: Duration) -> String {
        let seconds = duration.components.seconds
        return switch seconds {
        case ..<1: "0.\(max(1, Int(duration / .milliseconds(100)))) s"
        case ..<120: "\(seconds) s"
        case ..<7200: "\(seconds / 60) min \(seconds % 60) s"
        default: "\(seconds / 3600) h \(seconds / 60 % 60) min"
        }
    }

    /// `erasure code 4+2 in 19 shards; survives 1 server or 2 disks`.
    static func protection(of stored: DatasetDocument) -> String {
        "\(stored.redundancy.phrase) in \(stored.shards.total.grouped("shard")); "
            + (stored.toleratedFailures.map { "survives \($0.phrase)" }
                ?? "some data is unavailable")
    }

    /// Describes a stored root, if the token may read it. The command has succeeded in any case.
    static func describe(_ root: String?, _ client: ServiceClient) async -> DatasetDocument? {
        guard let root else { return nil }
        do {
            return try await client.dataset(root)
        } catch ClientError.refused(let document) where [403, 404].contains(document.status) {
            return nil
        } catch {
            let cause = (error as? ClientError)?.cause ?? "interrupted"
            Console.shared.warn("the data is stored, but its placement could not be read: \(cause)")
            return nil
        }
    }

    /// Prints the lines that follow the version and its root.
    static func print(
        _ outcome: SourceUpload.Outcome, root: String?, took duration: Duration,
        _ client: ServiceClient
    ) async throws {
        var lines = [amounts(of: outcome, took: duration)]
        if outcome.edit == nil, let files = outcome.version?.files {
            let changes = [
                (files.new, "new"), (files.changed, "changed"), (files.removed ?? 0, "removed"),
            ]
            lines.append(
                changes.filter { $0.0 > 0 }.map { "\($0.grouped) \($1)" }.joined(separator: ", "))
        }
        if let sizes = outcome.compression { lines.append("new blocks: \(sizes.text)") }
        if let stored = await describe(root, client) { lines.append(protection(of: stored)) }
        for line in lines where !line.isEmpty { try Console.shared.printLine(line) }
    }
}

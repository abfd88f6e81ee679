import IngestAPI
import ShardPlanner

/// `shards why` on a terminal: the rule, and then the disks by server.
struct ShardExplanation {
    private let why: ShardWhy
    private let title: String
    private var names: DiskNames
    /// Both by the ID of a disk.
    private var verdicts: [String: String] = [:]
    private var files: [String: [ShardTable.Copy]] = [:]

    init(_ why: ShardWhy, title: String, names: DiskNames) {
        self.why = why
        self.title = title
        self.names = names
        for entry in why.diskVerdicts ?? why.verdicts {
            let id = self.names.note(peer: entry.id, name: entry.name, disk: entry.disk)
            verdicts[id] = entry.verdict
        }
        for file in why.holders ?? [] {
            let id = self.names.note(peer: file.id, name: file.name, disk: file.disk)
            files[id, default: []].append(file)
        }
    }

    var lines: [String] {
        let condition = why.toleratedFailures.map { "survives \($0.phrase)" } ?? "is unavailable"
        let opening = [
            "\(title) \(why.misplaced == true ? "is misplaced and " : "")\(condition).",
            why.rule.map { "The rule: \($0)." },
            hasReplicasInPlaceOfFragments
                ? "It has replicas, although its disks were chosen for fragments: a shard below "
                    + "64 KiB is too small for an erasure code, and uses only some of those disks."
                : nil,
        ]
        let closing = [
            "The reasons are those of \(why.decidedAt), when it was \(why.cause?.message ?? "uploaded"). "
                + "They count \(ByteCountText.text(Int(clamping: why.neededBytes))) for each file, which was its reservation then.",
            why.historyError.map { "They are not available: \($0)." },
            why.isReplayedEqually == true ? "The archived log reproduces the decision." : nil,
        ]
        func wrapped(_ texts: [String?]) -> [String] {
            texts.compactMap(\.self).flatMap { HealthText.wrapped($0, after: "") }
        }
        return wrapped(opening) + [""] + serverLines + [""] + wrapped(closing)
    }

    private var hasReplicasInPlaceOfFragments: Bool {
        why.erasure == nil && why.cause == nil
            && verdicts.values.contains { $0.hasPrefix("chosen for a fragment") }
    }

    private var serverLines: [String] {
        let servers = names.servers
        let listsAll = names.showsDisks || verdicts.count <= servers.count
        var lines: [String] = []
        for server in servers {
            let disks = server.disks.filter {
                files[$0.id] != nil || listsAll && verdicts[$0.id] != nil
            }
            guard let width = disks.map(\.label.count).max() else { continue }
            let count = disks.reduce(0) { $0 + files[$1.id, default: []].count }
            let zone = server.zone.map { ", in zone \($0)" } ?? ""
            lines.append(
                "\(server.name)\(zone): \(count.counting(why.erasure == nil ? "replica" : "fragment"))"
            )
            for disk in disks {
                let label =
                    server.disks.count == 1
                    ? "" : disk.label + String(repeating: " ", count: width + 2 - disk.label.count)
                let symbol = files[disk.id] == nil ? Symbols.empty : Symbols.full
                lines += HealthText.wrapped(text(of: disk.id), after: "  \(symbol) \(label)")
            }
        }
        guard !listsAll else { return lines }
        // The figures of a verdict follow its colon.
        let others = Dictionary(grouping: verdicts.filter { files[$0.key] == nil }.values) {
            $0.prefix { $0 != ":" }
        }
        return lines
            + others.sorted { ($1.value.count, $0.key) < ($0.value.count, $1.key) }.flatMap {
                HealthText.wrapped(
                    String($0.key), after: "\($0.value.count.counting("other disk")): ")
            }
    }

    private func text(of id: String) -> String {
        let notable = files[id, default: []].filter {
            $0.fragment != nil || $0.state != "stored" || verdicts[id] == nil
        }
        let held = notable.map { file in
            (file.fragment.map { "#\($0)" } ?? "replica")
                + (file.state == "stored" ? "" : file.state == "lost" ? " (offline)" : " (damaged)")
        }
        let text = (held + [verdicts[id]].compactMap(\.self)).joined(separator: ", ")
        // A surplus file is deleted without a new decision, as after a cancelled drain.
        let wasHolder = text.hasPrefix("chosen for the new file") || text.hasPrefix("keeps the")
        return files[id] == nil && wasHolder ? text + "; it has no file now" : text
    }
}

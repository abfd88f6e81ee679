import FileImport
import IngestAPI
import PosixIO

extension SourceSurvey.Findings {
    /// Names the entries that no later run takes by itself, and counts the others.
    ///
    /// - Returns: The result of a run before its first upload.
    func report(_ options: FeedOptions, to notify: NoticeHandler) -> Feed.Result {
        var result = Feed.Result()
        result.omissions = omissions
        result.settledCount = settled.statuses.count
        result.isSourceEmpty = settled.statuses.isEmpty && left.isEmpty && failures.isEmpty
        var problems = failures
        for (path, obstacle) in left {
            if let reason = reason(toName: path, obstacle, options) {
                problems.append("\(settled.location(of: path)): \(reason)")
            } else if case .temporary = obstacle {
                result.temporaryCount += 1
            } else if obstacle != .unknownWriters {
                result.waitingCount += 1
            }
        }
        if let files = list(left.filter { $0.obstacle == .unknownWriters }.map(\.path)) {
            problems.append(
                "\(files): the client cannot see the writers of a file on a network file system or "
                    + "OverlayFS, or of another user; add --min-age with a time that no writer "
                    + "pauses for, such as --min-age 10m")
        }
        for problem in problems { notify("skipped \(problem)") }
        if let links = list(outwardLinks) {
            notify("warning: \(links): the target of a symlink out of the source is not stored")
        }
        result.isComplete = problems.isEmpty
        return result
    }

    private func reason(
        toName path: SettledFiles.Path, _ obstacle: SourceSurvey.Obstacle, _ options: FeedOptions
    ) -> String? {
        let expectsAll = options.minimumAge == nil
        switch obstacle {
        case .young, .unknownAge:
            return expectsAll ? "it keeps changing; run the command again when it is finished" : nil
        case .open:
            return expectsAll
                ? "it is open for writing; run the command again when it is finished" : nil
        case .temporary(isAbandoned: true):
            return "it has a temporary name, but has not changed for a day; rename or delete it, "
                + "or take it with --include-temporary"
        case .temporary:
            return expectsAll
                ? "it has a temporary name; let its writer finish, or take it with "
                    + "--include-temporary" : nil
        case .unknownWriters: return nil
        case .outwardLink: return advice(forLinkAt: path)
        }
    }

    private func advice(forLinkAt path: SettledFiles.Path) -> String {
        let location = settled.location(of: path)
        // A target that cannot be examined is no directory to take files from.
        let target = try? Directory.current.loadStatus(location.bytes, followingLinks: true)
        if path.count == 1, target?.kind == .directory {
            return "it is a symlink; write \(location)/ to take the files of that directory"
        }
        return "it is a symlink out of the source; put its target in a separate command, or take "
            + "the link alone with --no-dereference-symlinks"
    }

    /// `nil` without a path.
    private func list(_ paths: [SettledFiles.Path]) -> String? {
        paths.first.map {
            "\(settled.location(of: $0))" + (paths.count > 1 ? " and \(paths.count - 1) more" : "")
        }
    }
}

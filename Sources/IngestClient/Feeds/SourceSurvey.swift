import FileImport
import Importer
import IngestAPI
import PosixIO

/// Decides which files of a source their writers have finished (RFC 0063).
struct SourceSurvey {
    typealias Path = SettledFiles.Path

    /// Why a file is not taken.
    enum Obstacle: Equatable {
        case young(remaining: Duration)
        /// Only this run's own observation can show its age.
        case unknownAge(remaining: Duration)
        case open
        case temporary(isAbandoned: Bool)
        /// No lease shows its writers, and the user has given no age.
        case unknownWriters
        case outwardLink
    }

    /// The result of one scan.
    struct Findings {
        var settled: SettledFiles
        var left: [(path: Path, obstacle: Obstacle)] = []
        /// The errors of the entries that cannot be read.
        var failures: [String] = []
        var omissions: [WalkOmissions] = []
        var outwardLinks: [Path] = []
        /// Until then, a write could leave the status of a settled file as it is.
        var tickWait = Duration.zero
    }

    /// A file or symlink.
    private struct Entry {
        let path: Path
        let status: FileStatus
        let isOutwardLink: Bool
    }

    private static let abandonedAge = Duration.seconds(86_400)
    private static let shortestPause = Duration.seconds(1)

    private let source: AddInput
    private let options: FeedOptions
    private var clock: SourceClock
    /// Since when this run has seen each file in its present state.
    private var sightings: [Path: (status: FileStatus, since: ContinuousClock.Instant)] = [:]

    init(of source: AddInput, _ options: FeedOptions) {
        self.source = source
        self.options = options
        clock = SourceClock(removesSource: options.removesSource)
    }

    private var requiredAge: Duration { options.minimumAge ?? options.defaultAge }

    /// Scans the source, and repeats that while the run has to wait for files.
    mutating func run(notify: NoticeHandler) async throws -> Findings {
        var findings = try scan()
        let limit = waitLimit(after: findings)
        let deadline = ContinuousClock.now + limit
        if limit > .zero, let first = findings.left.first(where: { $0.obstacle.pause != nil }) {
            let location = findings.settled.location(of: first.path)
            notify(
                "waiting up to \(limit.components.seconds)s until \(location) and any other recent "
                    + "files have been unchanged for \(requiredAge.components.seconds)s"
                    + (options.minimumAge == nil
                        ? "; with --min-age, a run does not wait"
                        : ", because the clock of their file system cannot be read"))
        }
        while let pause = findings.left.compactMap(\.obstacle.pause).max(), .now < deadline {
            let rest = ContinuousClock.now.duration(to: deadline)
            try await Task.sleep(for: min(rest, max(pause, Self.shortestPause)))
            findings = try scan()
        }
        try await Task.sleep(for: findings.tickWait)
        return findings
    }

    private func waitLimit(after findings: Findings) -> Duration {
        guard let age = options.minimumAge else { return options.waitLimit }
        for case (_, .unknownAge) in findings.left { return age }
        return .zero
    }

    private mutating func scan() throws -> Findings {
        var findings = Findings(settled: try SettledFiles(of: source))
        let entries = try list(into: &findings)
        let parents = ParentDirectories(of: findings.settled)
        // A copy of the links alone is rarely what the user wants, and never a reason to delete them.
        let takesOutwardLinks =
            !options.removesSource && entries.contains { $0.status.kind == .file }
        for entry in entries {
            let path = entry.path
            if entry.isOutwardLink, !takesOutwardLinks {
                findings.left.append((path, .outwardLink))
                continue
            }
            do {
                try examine(path, entry.status, in: parents.parent(of: path), &findings)
            } catch let error as IOError {
                // Otherwise its writer has renamed it, or another run has removed it.
                if !error.isGone { findings.failures.append("\(error)") }
            }
            if entry.isOutwardLink, findings.settled.statuses[path] != nil {
                findings.outwardLinks.append(path)
            }
        }
        return findings
    }

    private func list(into findings: inout Findings) throws -> [Entry] {
        var input = source
        input.live = LiveFiles(keepsGoing: true)
        var failures: [String] = []
        var scan = SourceScan { failures.append($0) }
        scan.onUnreadable = { path, error in
            let path = path.components
            if !isTemporary(path), !isLeftSilently(path) { failures.append("\(error)") }
        }
        var entries: [Entry] = []
        let omissions = try scan.walk(input) { entry in
            let path = entry.path.components
            guard !isLeftSilently(path) else { return }
            if entry.kind == .directory {
                findings.settled.directories[path] = entry.status
            } else {
                entries.append(
                    Entry(path: path, status: entry.status, isOutwardLink: isOutwardLink(entry)))
            }
        }
        findings.failures = failures
        findings.omissions = omissions.map {
            // The upload warns about what it stores.
            var walk = $0
            walk.warnings = EntryWarnings()
            walk.vanishedPaths = []
            return walk
        }
        return entries
    }

    private mutating func examine(
        _ path: Path, _ status: FileStatus, in parent: Directory, _ findings: inout Findings
    ) throws {
        let dated = clock.age(of: status, in: parent)
        let age = max(dated ?? .zero, observedAge(of: path, status))
        let remaining = requiredAge - age
        var obstacle: Obstacle?
        if remaining > .zero {
            obstacle =
                dated == nil ? .unknownAge(remaining: remaining) : .young(remaining: remaining)
        }
        if isTemporary(path) {
            obstacle = .temporary(isAbandoned: age >= Self.abandonedAge)
        } else if status.kind == .file, obstacle == nil || options.minimumAge == nil {
            let file = try parent.openFile(path[path.count - 1])
            switch file.writers {
            case .present: obstacle = obstacle ?? .open
            case .unknown where options.minimumAge == nil: obstacle = .unknownWriters
            case .absent, .unknown: break
            }
            if obstacle == nil, !file.exposeMappedWrites(status) {
                findings.settled.untimed.insert(path)
            }
        }
        if let obstacle { return findings.left.append((path, obstacle)) }
        findings.settled.statuses[path] = status
        // FAT counts in steps of 2 s. File systems with fractions tick at least every 20 ms.
        let tick = Duration.milliseconds(status.changedNanoseconds == 0 ? 3000 : 100)
        findings.tickWait = max(findings.tickWait, tick - age)
    }

    private mutating func observedAge(of path: Path, _ status: FileStatus) -> Duration {
        if let sighting = sightings[path], status.isUnchanged(since: sighting.status) {
            return sighting.since.duration(to: .now)
        }
        sightings[path] = (status, .now)
        return .zero
    }

    private func isOutwardLink(_ entry: WalkedEntry) -> Bool {
        guard !source.keepsOutwardLinks, case .symlink(let target) = entry.content else {
            return false
        }
        return EntryWarnings.leavesTree(target, depth: entry.path.components.count - 1)
    }

    private func isTemporary(_ path: Path) -> Bool {
        !options.includesTemporary && judgedNames(of: path).contains(where: TemporaryName.matches)
    }

    private func isLeftSilently(_ path: Path) -> Bool {
        judgedNames(of: path).contains {
            WorkName.matches($0) || !options.includesTemporary && TemporaryName.isControlName($0)
        }
    }

    /// The user has chosen a single directory whatever its name, whereas a glob matches any name.
    private func judgedNames(of path: Path) -> ArraySlice<[UInt8]> {
        path.dropFirst(source.trees.count == 1 && path.count > 1 ? 1 : 0)
    }
}

extension SourceSurvey.Obstacle {
    /// When another scan is worthwhile; `nil` if waiting does not help.
    fileprivate var pause: Duration? {
        switch self {
        case .young(let remaining), .unknownAge(let remaining): remaining
        case .open: .zero
        case .temporary, .unknownWriters, .outwardLink: nil
        }
    }
}

import FileImport
import Glibc
import PosixIO
import Synchronization

/// Lists a tree with many file calls at once, because each can be a round trip to a file server.
extension DirectorySource {
    private enum Job: Sendable {
        case read(path: [UInt8])
        case examine(ArraySlice<[UInt8]>, in: Listing)
    }

    /// The names of one open directory.
    private final class Listing: Sendable {
        let path: [UInt8]
        let directory: Directory
        let names: [[UInt8]]
        /// Names that a later listing has found, so that each is examined once.
        let additions = Mutex<Set<[UInt8]>>([])

        init(_ directory: Directory, at path: [UInt8]) throws {
            self.path = path
            self.directory = directory
            names = try directory.loadNames()
        }

        func path(of name: [UInt8]) -> [UInt8] { path.isEmpty ? name : path + [slash] + name }
    }

    private struct Findings: Sendable {
        var items: [ListedItem] = []
        var jobs: [Job] = []
    }

    private static let sliceCount = 16

    func list(_ emit: (ListedItem) throws -> Void) async throws {
        let start = FileClock.now
        let root = try await run { [self] in try examineRoot() }
        if case .failure(_, let reason, _) = root { throw SourceFault(.permanent, reason) }
        // A stack, so that few directories are open at a time.
        var pending: [Job] = []
        func take(_ findings: Findings) throws {
            for item in findings.items {
                if case .object(let object) = item, object.kind == .directory {
                    pending.append(.read(path: object.name))
                }
                try emit(item)
            }
            pending += findings.jobs.reversed()
        }
        try take(Findings(items: root.map { [$0] } ?? []))
        try await withThrowingTaskGroup(of: Findings.self) { group in
            var runningCount = 0
            while runningCount > 0 || !pending.isEmpty {
                while runningCount < Self.threadCount, let job = pending.popLast() {
                    group.addTask { try await self.perform(job, since: start) }
                    runningCount += 1
                }
                if let findings = try await group.next() { try take(findings) }
                runningCount -= 1
            }
        }
    }

    private func perform(_ job: Job, since start: timespec) async throws -> Findings {
        let path =
            switch job {
            case .read(let path): path
            case .examine(_, let listing): listing.path
            }
        do {
            return try await run { [self] in
                guard case .examine(let names, let listing) = job else {
                    let listing = try Listing(openDirectory(at: path), at: path)
                    let status = try listing.directory.file.loadStatus()
                    if listing.directory.isOmittedSubvolume(status) {
                        return Findings(items: [.omittedSubvolume(name: path)])
                    }
                    let isChanged = !path.isEmpty && status.hasChanged(since: start)
                    return Findings(
                        items: isChanged ? [.changedDirectory(name: path)] : [],
                        jobs: Self.jobs(examining: listing.names, in: listing))
                }
                return try examine(names, in: listing)
            }
        } catch let fault as SourceFault where !path.isEmpty {
            return Findings(items: [.failure(name: path, reason: "\(fault)", hidesOthers: true)])
        }
    }

    private func examine(_ names: ArraySlice<[UInt8]>, in listing: Listing) throws -> Findings {
        var findings = Findings()
        var missing: [[UInt8]] = []
        for name in names {
            guard let status = try listing.directory.loadStatus(name, isFresh: true) else {
                missing.append(name)
                continue
            }
            if let item = try examine(
                name, status, in: listing.directory, at: listing.path(of: name))
            {
                findings.items.append(item)
            }
        }
        guard !missing.isEmpty else { return findings }
        // An entry that has vanished may have been renamed.
        let current = Set(try listing.directory.openDirectory(Array(".".utf8)).loadNames())
        for name in missing {
            let path = listing.path(of: name)
            if ignores(path, isDirectory: false) { continue }
            findings.items.append(
                current.contains(name)
                    ? .failure(
                        name: path, reason: "it is listed, but cannot be found", hidesOthers: true)
                    : .vanished(name: path))
        }
        let new = current.subtracting(listing.names).filter { name in
            listing.additions.withLock { $0.insert(name).inserted }
        }
        findings.jobs = Self.jobs(examining: Array(new), in: listing)
        return findings
    }

    private static func jobs(examining names: [[UInt8]], in listing: Listing) -> [Job] {
        stride(from: 0, to: names.count, by: sliceCount).map {
            .examine(names[$0...].prefix(sliceCount), in: listing)
        }
    }
}

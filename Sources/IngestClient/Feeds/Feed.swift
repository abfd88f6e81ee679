import FileImport
import Importer
import IngestAPI
import Multiformats
import PosixIO

/// One run of a feed: it stores the settled files of a source, and deletes those that it has sent
/// or read back in full. A file that fails is named, and stops no other (RFC 0063).
package struct Feed {
    package typealias Prepare = (AddInput, UploadContext) async throws -> DatasetPut
    /// Runs a put and returns the root of its source, or previews it and returns `nil`.
    package typealias Send = (DatasetPut) async throws -> ImportedEntry?
    typealias Path = SettledFiles.Path

    package struct Result {
        /// False if a file has been named that needs the user's attention.
        package var isComplete = true
        package var isSourceEmpty = false
        package var settledCount = 0
        /// In a dry run, the files that would be deleted.
        package var removedCount = 0
        /// Settled files that stay because they changed during the run.
        package var changedCount = 0
        /// Files that are too young, or open for writing.
        package var waitingCount = 0
        package var temporaryCount = 0
        /// Set if files were deleted without an upload, because this version has them.
        package var unchangedVersion: EditDocument?
        package var omissions: [WalkOmissions] = []
    }

    /// Files that go into one version.
    private struct Batch {
        var paths: [Path]
        /// How often these files have been tried together.
        var attemptCount = 0
    }

    /// For a batch that loses a race with another writer of the dataset.
    private static let attemptLimit = 3

    private let files: SettledFiles
    private let options: FeedOptions
    private let context: UploadContext
    private let prepare: Prepare
    private let send: Send
    private var result: Result
    /// The settled files that have been neither deleted nor named.
    private var remaining: Set<Path>
    private var hasSent = false
    /// The smallest file that did not fit into the space or the quota. No larger one is tried.
    private var oversize: (byteCount: Int, refusal: any Error)?

    package static func run(
        _ source: AddInput, _ options: FeedOptions, in context: UploadContext,
        prepare: @escaping Prepare, send: @escaping Send
    ) async throws -> Result {
        let recovers = options.removesSource && !options.isDryRun
        let failures = try recovers ? SourceRemoval.recover(in: source) : []
        var survey = SourceSurvey(of: source, options)
        var findings = try await survey.run(notify: context.notify)
        findings.failures += failures
        let paths = Array(findings.settled.statuses.keys)
        var feed = Feed(
            files: findings.settled, options: options, context: context, prepare: prepare,
            send: send, result: findings.report(options, to: context.notify), remaining: Set(paths))
        var batches = [Batch(paths: paths)]
        while let batch = batches.popLast() { batches += try await feed.store(batch) }
        if let oversize = feed.oversize, !feed.hasSent, feed.result.removedCount == 0 {
            throw oversize.refusal
        }
        return feed.finish()
    }

    /// - Returns: What has to be tried again.
    private mutating func store(_ given: Batch) async throws -> [Batch] {
        var batch = given
        skipOversizeFiles(in: &batch)
        var isPrepared = false
        do {
            guard var put = try await makePut(of: batch.paths) else { return [] }
            isPrepared = true
            if options.removesSource {
                let missing = try await settleStoredFiles(of: batch, before: put)
                if missing.count < batch.paths.count {
                    batch.paths = missing
                    guard let smaller = try await makePut(of: missing) else { return [] }
                    put = smaller
                }
            }
            return try await upload(batch, with: put)
        } catch {
            // The destination of a single source concerns all of its files.
            guard isPrepared || files.source.trees.count > 1 else { throw error }
            return try isolate(error, in: batch)
        }
    }

    private func makePut(of paths: [Path]) async throws -> DatasetPut? {
        guard let input = files.input(limitedTo: paths) else { return nil }
        var context = context
        if options.removesSource {
            // Neither the hash cache nor the service's index proves that a copy is intact.
            context.rehashes = true
            context.base = .disabled
            context.record = EntryRecord()
        }
        return try await prepare(input, context)
    }

    /// Deletes the files that the dataset has already, and names those that conflict with it.
    ///
    /// - Returns: The files to upload.
    private mutating func settleStoredFiles(of batch: Batch, before put: DatasetPut) async throws
        -> [Path]
    {
        let standings = try await put.compare(batch.paths, of: files)
        var missing: [Path] = []
        var verified: [Path: CID] = [:]
        for path in Self.sorted(batch.paths) {
            switch standings[path] ?? .missing {
            case .missing: missing.append(path)
            case .verified(let cid): verified[path] = cid
            case .otherContent where options.overwrites: missing.append(path)
            case .otherContent: skip(path, because: Self.otherContent)
            case .obstructed: skip(path, because: Self.obstruction)
            }
        }
        guard !verified.isEmpty else { return missing }
        if !hasSent {
            let target = put.target
            try put.parameters.pin.version.checkCondition(
                newest: target.version, of: target.dataset)
            var edit = EditDocument(dataset: target.dataset, draft: nil, changed: false)
            edit.version = target.version
            edit.root = target.root
            edit.isDryRun = options.isDryRun
            result.unchangedVersion = edit
        }
        try await remove(verified, hashingWith: put)
        return missing
    }

    private mutating func upload(_ batch: Batch, with put: DatasetPut) async throws -> [Batch] {
        let root = try await send(put)
        hasSent = true
        guard let record = put.upload.context.record else { return [] }
        guard let root else {
            result.removedCount += batch.paths.count
            return []
        }
        record.add(root)
        guard record.isResumed else {
            try await remove(record.cids, hashingWith: put)
            return []
        }
        // An earlier process has sent some of the blocks, so the next attempt reads them back.
        guard batch.attemptCount < Self.attemptLimit else {
            for path in batch.paths { skip(path, because: "its stored copy is not verified yet") }
            return []
        }
        return [retrying(batch.paths, attemptCount: batch.attemptCount + 1)]
    }

    private mutating func remove(_ stored: [Path: CID], hashingWith put: DatasetPut) async throws {
        guard !options.isDryRun else {
            result.removedCount += stored.count
            return
        }
        let removal = try await SourceRemoval(of: stored, among: files) {
            try await put.hash($0).values.first
        }
        result.removedCount += removal.removed.count
        remaining.subtract(removal.removed)
        remaining.subtract(removal.failures.keys)
        for failure in removal.failures.values.sorted() { name("stored, but \(failure)") }
    }

    // MARK: Failures

    private static let otherContent =
        "the dataset has other content at its path; rename the file, or replace that content with "
        + "--overwrite"
    private static let obstruction =
        "the dataset has a directory at its path, or a file in place of one of its directories; "
        + "rename one of them"

    /// Separates the files that an error concerns from the others.
    ///
    /// - Throws: An error that concerns no particular file.
    private mutating func isolate(_ error: any Error, in batch: Batch) throws -> [Batch] {
        var cause = error
        if case UploadInterruption.stillOpen(_, let inner) = error { cause = inner }
        if let path = batch.paths.first(where: { isAbout($0, cause) }) {
            // A file that is changing or gone is not settled after all.
            if let error = cause as? IOError, !error.isGone { skip(path, because: "\(error)") }
            return [retrying(batch.paths.filter { $0 != path }, attemptCount: batch.attemptCount)]
        }
        guard let refusal = cause as? ClientError else { throw error }
        if [.noSpace, .quotaExceeded].contains(refusal.errorCode) {
            return divideBySize(batch, after: error, because: refusal.description)
        }
        guard [.preconditionFailed, .typeConflict, .uncommittedObjects].contains(refusal.errorCode)
        else { throw error }
        let attemptCount = batch.attemptCount + 1
        if refusal.errorCode == .preconditionFailed, attemptCount < Self.attemptLimit {
            return [retrying(batch.paths, attemptCount: attemptCount)]
        }
        // The service does not say for certain which paths it has refused.
        let paths = Self.sorted(batch.paths)
        guard paths.count == 1 else {
            let middle = paths.count / 2
            return [paths.dropFirst(middle), paths.prefix(middle)]
                .map { retrying(Array($0), attemptCount: attemptCount) }
        }
        let isOccupied = refusal.errorCode == .preconditionFailed && !options.overwrites
        skip(paths[0], because: isOccupied ? Self.otherContent : refusal.description)
        return []
    }

    /// Tries the smaller files first, and then the largest, which have half of the bytes.
    private mutating func divideBySize(
        _ batch: Batch, after refusal: any Error, because reason: String
    ) -> [Batch] {
        var smaller = batch.paths.sorted { files.byteCount(of: $0) < files.byteCount(of: $1) }
        guard smaller.count > 1 else {
            for path in smaller {
                oversize = (files.byteCount(of: path), refusal)
                skip(path, because: reason)
            }
            return []
        }
        var larger: [Path] = []
        var wantedByteCount = smaller.reduce(0) { $0 + files.byteCount(of: $1) } / 2
        while larger.count < batch.paths.count / 2, wantedByteCount >= 0 {
            let path = smaller.removeLast()
            wantedByteCount -= files.byteCount(of: path)
            larger.append(path)
        }
        return [larger, smaller].map { retrying($0, attemptCount: batch.attemptCount) }
    }

    private mutating func skipOversizeFiles(in batch: inout Batch) {
        guard let limit = oversize?.byteCount else { return }
        let skipped = batch.paths.filter { files.byteCount(of: $0) >= limit }
        batch.paths.removeAll { files.byteCount(of: $0) >= limit }
        for path in Self.sorted(skipped) {
            skip(path, because: "a file of this size does not fit; free space, or raise the quota")
        }
    }

    private func isAbout(_ path: Path, _ error: any Error) -> Bool {
        let location: String
        switch error {
        case let error as IOError where !error.isOfProcess: location = error.path
        case let error as FileChanged: location = error.path
        case let error as FileKeepsChanging: location = error.path
        default: return false
        }
        return location == files.walkedLocation(of: path)
    }

    private func retrying(_ paths: [Path], attemptCount: Int) -> Batch {
        let paths = paths.filter { remaining.contains($0) && files.isUnchanged($0) }
        return Batch(paths: paths, attemptCount: attemptCount)
    }

    private mutating func skip(_ path: Path, because reason: String) {
        remaining.remove(path)
        name("skipped \(files.location(of: path)): \(reason)")
    }

    private mutating func name(_ problem: String) {
        context.notify(problem)
        result.isComplete = false
    }

    private mutating func finish() -> Result {
        if hasSent { result.unchangedVersion = nil }
        guard options.removesSource, !options.isDryRun else { return result }
        let changed = Self.sorted(remaining.filter { files.currentStatus(of: $0) != nil })
        result.changedCount = changed.count
        if options.minimumAge == nil {
            for path in changed { skip(path, because: "it changed during the run; run it again") }
        }
        return result
    }

    private static func sorted(_ paths: some Sequence<Path>) -> [Path] {
        paths.sorted { $0.lexicographicallyPrecedes($1) { $0.lexicographicallyPrecedes($1) } }
    }
}

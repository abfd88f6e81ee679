import DatasetEditing
import EditService
import FileImport
import ImportPipeline
import Importer
import IngestAPI
import NIOCore
import PathAttributes
import Pinset
import Spill
import Unpacking

/// The only unit of an import with a format: unpacks the archive into a layer, and writes the run that
/// names its members. One task uses it.
final class ArchiveUnit {
    private typealias Unpacked = (entries: SortedEntries, totals: UnpackedTotals)

    /// The largest zip that is copied to scratch space if it cannot be read in ranges.
    private static let copyByteLimit = 1 << 30
    private static let rangeAttemptLimit = 2

    private(set) var report = ImportReport()

    private let job: AuthorizedImport
    private let layer: LayerBuilder
    private let fetcher: ObjectFetcher
    private let limit: ExpansionLimit

    init(of job: AuthorizedImport, to layer: LayerBuilder, fetcher: ObjectFetcher) {
        (self.job, self.layer, self.fetcher) = (job, layer, fetcher)
        limit = ExpansionLimit(ratio: job.parameters.maxExpansion)
    }

    private var downloader: Downloader { fetcher.downloader }

    func write(_ plan: PlanReader) async throws -> RunSummary {
        var plan = plan
        guard var item = try await plan.next() else {
            throw ImportFailure(.internalError, "the plan of the import has no archive")
        }
        // The path is that of a directory, and a tar's own gzip layer is recognized by its content.
        item.object.hasGzipName = false
        let (entries, totals) =
            try await job.parameters.archive == .zip ? readZip(item.object) : readTar(item.object)
        report.fetched = ImportCount(objectCount: 1, byteCount: downloader.meter.byteCount)
        downloader.meter.countObject()
        for index in 0..<totals.skippedCount {
            // The report names fewer paths than the totals do.
            let path = index < totals.skippedPaths.count ? totals.skippedPaths[index] : ""
            report.skipped.add(path: path, reason: "it is a socket, FIFO or device")
        }
        for warning in totals.warnings.messages {
            job.warn(warning, about: "\(job.source)", in: &report)
        }
        var (run, hasMembers) = (RunWriter(), false)
        while let entry = try entries.next() {
            try Task.checkCancellation()
            hasMembers = hasMembers || !entry.names.isEmpty
            try await run.append(row(entry, below: item.path)) { try await layer.append($0, $1) }
        }
        guard hasMembers else {
            throw ImportFailure(.emptyUpload, "the archive \(job.source) has nothing to import")
        }
        return try await run.finish { try await layer.append($0, $1) }
    }

    /// A failed attempt leaves blocks in the layer that nothing links to.
    private func unpack(_ read: (ImportPipeline) async throws -> Void) async throws -> Unpacked {
        var options = fetcher.options
        options.isArchive = true
        let storage = job.environment.maker.peer.storage
        let entries = SortedEntries(storingIn: layer, scratch: storage.scratch)
        let pipeline = try ImportPipeline(
            options: options, sink: entries, scratch: storage.scratch, workers: storage.hashers,
            slabs: job.environment.slabs)
        do {
            try await read(pipeline)
            _ = try await pipeline.finish()
            return (entries, pipeline.unpackedTotals ?? UnpackedTotals())
        } catch {
            await pipeline.abandon()
            throw (error as? SourceError).map { ImportFailure(.badParameter, "\($0)") } ?? error
        }
    }

    private func readTar(_ object: SourceObject) async throws -> Unpacked {
        let rules = job.rules
        return try await downloader.read(object) { download in
            let tar = TarStream(
                limit: limit,
                archiveByteCount: download.expectedByteCount.map { UInt64(clamping: $0) })
            return try await unpack { pipeline in
                while var piece = try await download.next() {
                    var hasMore = true
                    while hasMore {
                        try await pipeline.pause(inWorkSince: .now)
                        try await pipeline.prepare()
                        try piece.readWithUnsafeReadableBytes { bytes in
                            var input = bytes
                            hasMore = try pipeline.unpack {
                                try rules.nextEvent(
                                    from: { try tar.next(&input) }, skipFile: tar.skipFile)
                            }
                            return bytes.count - input.count
                        }
                        hasMore = hasMore || tar.isPaused
                    }
                }
                try tar.finish()
            }
        }
    }

    private func readZip(_ object: SourceObject) async throws -> Unpacked {
        var cause = "the server has no ranges, or no strong validator"
        for _ in 0..<Self.rangeAttemptLimit {
            guard let content = try await downloader.probe(object), let count = content.byteCount
            else { break }
            do {
                return try await readZip(RangeCache(byteCount: count), byteCount: count) {
                    try await ObjectDownload(object, range: $0, of: content, by: self.downloader)
                }
            } catch let fault as SourceFault where fault.kind == .changed {
                cause = fault.description
            }
        }
        return try await downloader.read(object) { download in
            let copy = try job.environment.maker.peer.storage.scratch.makeFile()
            while let piece = try await download.next() {
                guard
                    max(Int(copy.byteCount), download.head.content.byteCount ?? 0)
                        <= Self.copyByteLimit
                else {
                    throw SourceFault(
                        .permanent, "a zip over 1 GiB must be read in ranges, but \(cause)")
                }
                _ = try piece.withUnsafeReadableBytes { try copy.append($0) }
            }
            return try await readZip(copy, byteCount: Int(copy.byteCount), download: nil)
        }
    }

    /// - Parameter download: Fills the source if it is a `RangeCache`.
    private func readZip(
        _ source: any PositionedReader, byteCount: Int,
        download: ((Range<Int>) async throws -> ObjectDownload)?
    ) async throws -> Unpacked {
        var (reader, didGuess): (ZipReader?, Bool) = (nil, false)
        let (cache, rules) = (source as? RangeCache, job.rules)
        let names = try ZipNames(encoding: job.parameters.nameEncoding) { didGuess = true }
        let unpacked = try await unpack { pipeline in
            var hasMore = true
            while hasMore {
                try await pipeline.pause(inWorkSince: .now)
                try await pipeline.prepare()
                do {
                    let zip =
                        try reader
                        ?? ZipReader(
                            source, byteCount: UInt64(byteCount), limit: limit, names: names)
                    reader = zip
                    func next() throws -> ArchiveEvent? {
                        let event = try zip.next()
                        cache?.noteProgress()
                        return event
                    }
                    hasMore = try pipeline.unpack {
                        try rules.nextEvent(from: next, skipFile: zip.skipFile)
                    }
                } catch let miss as RangeCache.Miss {
                    var (part, bytes) = (try await download?(miss.range), ByteBuffer())
                    bytes.reserveCapacity(miss.range.count)
                    while let piece = try await part?.next() { bytes.writeImmutableBuffer(piece) }
                    try cache?.insert(bytes, for: miss)
                }
            }
        }
        if didGuess { job.warn(ZipNames.guessWarning, about: "\(job.source)", in: &report) }
        return unpacked
    }

    private func row(_ entry: SortedEntries.Entry, below top: EditPath) throws -> PathChange {
        let action: PathChange.Action =
            switch entry.content {
            case .directory(let metadata): .directory(metadata.isEmpty ? nil : metadata)
            case .leaf(let leaf): .put(TreeEntry(leaf))
            }
        return PathChange(
            try EditPath(components: top.components + entry.names), action,
            attributes: [AttributeKey.importJob.rawValue: job.job.id])
    }
}

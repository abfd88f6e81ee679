import AsyncSupport
import DatasetEditing
import EditService
import Multiformats
import PathAttributes
import Pinset
import S3Protocol
import ShardReading

/// Fetches the objects of one unit into a layer, and writes the run that names them.
///
/// Small objects are requested ahead, and everything is stored in the order of the plan. One task
/// uses it.
final class UnitWriter {
    private static let windowCount = 32
    private static let windowByteCount = 8 << 20

    private(set) var report = ImportReport()

    private let job: AuthorizedImport
    private let layer: LayerBuilder
    private let fetcher: ObjectFetcher
    /// The runs of the draft, whose writes the layer holds. Empty unless the unit joins.
    private let partRuns: [CID]
    private let ahead: Lookahead<PlanItem, ObjectFetcher.Fetched?>
    private var run = RunWriter()
    private var outageCount = 0

    init(of job: AuthorizedImport, to layer: LayerBuilder, fetcher: ObjectFetcher, partRuns: [CID])
    {
        (self.job, self.layer, self.fetcher, self.partRuns) = (job, layer, fetcher, partRuns)
        ahead = Lookahead { try await fetcher.fetchInMemory($0) }
    }

    func write(_ plan: PlanReader) async throws -> RunSummary {
        defer { ahead.keep([]) }
        // A merge discards a draft without changes, and the commit needs one.
        try await append(PathChange(.root, .directory(nil)))
        var (plan, window, byteCount) = (plan, ArraySlice<PlanItem>(), 0)
        func size(_ item: PlanItem) -> Int {
            fetcher.isSmall(item) ? item.object.byteCount ?? 0 : 0
        }
        while let item = try await plan.next() {
            guard [.fetch, .part, .join].contains(item.action) else { continue }
            if fetcher.isSmall(item) { ahead.start(item) }
            window.append(item)
            byteCount += size(item)
            while window.count >= Self.windowCount || byteCount > Self.windowByteCount {
                let first = window.removeFirst()
                byteCount -= size(first)
                try await store(first)
            }
        }
        for item in window { try await store(item) }
        return try await run.finish { try await layer.append($0, $1) }
    }

    private func store(_ item: PlanItem) async throws {
        try Task.checkCancellation()
        var row = PathChange(try item.draftPath(), .directory(nil))
        do {
            let fetched = try await fetch(item)
            for block in fetched.blocks { try await layer.put(block) }
            (row.action, row.attributes) = (.put(fetched.entry), fetched.attributes)
            if item.action != .part {
                report.fetched.objectCount += 1
                fetcher.downloader.meter.countObject()
            }
            if let warning = fetched.warning, item.action != .part || item.range.lowerBound == 0 {
                job.warn(warning, about: item.path.description, in: &report)
            }
            if item.action != .join {
                report.fetched.byteCount += Int(clamping: fetched.entry.fileByteCount)
            }
            outageCount = 0
        } catch let fault as SourceFault {
            outageCount = fault.isOutage ? outageCount + 1 : 0
            guard outageCount < SourceFault.outageLimit else { throw fault }
            // The join reports a part's failure, or fetches an object that has changed.
            if item.action == .part, fault.kind == .changed { return }
            if item.action != .part {
                report.failed.add(path: item.path.description, reason: "\(fault)")
                job.logFailure(path: item.path.description, reason: "\(fault)")
            }
            // Unlike a file, this row does not hide the parts below it from a rerun.
            row.attributes[attribute: .importFailure] = String(
                "\(fault)".unicodeScalars.prefix(1000))
        }
        row.attributes[attribute: .importJob] = job.job.id
        try await append(row)
    }

    private func fetch(_ item: PlanItem) async throws -> ObjectFetcher.Fetched {
        if fetcher.isSmall(item), let small = try await ahead.response(to: item) { return small }
        if item.action == .join, let joined = try await join(item) { return joined }
        return try await fetcher.fetch(item, into: layer)
    }

    /// - Returns: `nil` if a part of the listed version is missing or corrupt.
    private func join(_ item: PlanItem) async throws -> ObjectFetcher.Fetched? {
        guard let first = partRuns.first else { return nil }
        let content = try await layer.heldReader(root: first)
        var rows = ChangeCursor(
            job.environment.drafts.tree(content).changes(below: item.path, inRuns: partRuns))
        var (files, attributes) = ([FileSource](), [String: String]())
        for part in item.parts {
            guard let row = try await rows.change(at: part.draftPath()) else { return nil }
            if let reason = row.attributes[attribute: .importFailure],
                row.attributes[attribute: .importJob] == job.job.id
            {
                throw SourceFault(.permanent, reason)
            }
            guard case .put(let file) = row.action,
                row.attributes[attribute: .importStamp] == item.stamp
            else { return nil }
            files.append(FileSource(file: file, content: content))
            attributes = row.attributes
        }
        if let expected = S3Source.md5(inETag: ObjectAttributes(stored: attributes).etag) {
            let md5 = MD5()
            for file in files {
                try await file.read(0..<file.byteCount) { $0.withUnsafeReadableBytes(md5.update) }
            }
            guard Hexadecimal.text(md5.digest) == expected else { return nil }
        }
        let file = try await layer.importFile(
            options: fetcher.options, metadata: item.object.metadata, slabs: job.environment.slabs,
            startingWith: files
        ) { _ in }
        return ObjectFetcher.Fetched(entry: file, attributes: attributes)
    }

    private func append(_ row: PathChange) async throws {
        try await run.append(row) { try await layer.append($0, $1) }
    }
}

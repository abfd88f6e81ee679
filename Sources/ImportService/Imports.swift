import DatasetEditing
import EditService
import FileImport
import ImportPipeline
import IngestAPI
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import UploadService

/// Starts imports, and has the worker that performs them (RFC 0038).
package struct Imports: Sendable {
    private static let listLimit = 10_000_000
    private static let sampleLimit = 1024

    private let environment: ImportEnvironment
    package let worker: any BackgroundWorker

    /// - Parameter describe: The API's code and message for an error.
    package init(
        maker: UploadMaker, reader: BlockReader, slabs: SlabPool, settings: ImportSettings,
        describe: @escaping @Sendable (any Error) -> (code: ErrorCode, message: String)
    ) {
        environment = ImportEnvironment(
            maker: maker, reader: reader, slabs: slabs, settings: settings)
        worker = ImportWorker(environment, describe: describe)
    }

    private var maker: UploadMaker { environment.maker }

    /// Creates a job, or finds the running one that the same request has created.
    ///
    /// - Parameter body: Returns the next piece of the source, or of the list of URLs.
    /// - Returns: The job's ID.
    package func start(
        _ query: [QueryItem], by token: TokenRecord?,
        body: @escaping () async throws -> ByteBuffer?
    ) async throws -> String {
        var parameters = try ImportParameters(parsing: query, now: .now)
        try await maker.checkRoom()
        do {
            try parameters.nameEncoding.map(ArchiveOptions.check)
        } catch {
            throw ImportFailure(.badParameter, "\(error)")
        }
        let permission = try SourcePermission(environment.settings, token: token)
        var entries = SourceLines(isList: parameters.isList, permission: permission, body: body)
        guard let first = try await entries.next() else {
            throw ImportFailure(.badParameter, "the body has no source URL")
        }
        try await chooseCIDOptions(of: &parameters.add, by: token)
        let version = try await maker.destination(for: parameters.add, by: token)
        try await maker.editor.checkTarget(UploadTarget(path: parameters.path), in: version)
        let name = PlanItem.digest(["\(first.url)", "\(parameters.path)", version.owner ?? ""])
        let draft = DraftID.importPrefix + name
        // An add ignores this option of Kubo, which holds a token.
        let kept = query.filter { $0.name != "api-auth" }
        let id = Hexadecimal.text(UploadID.random().bytes.prefix(8))
        func makeRequest(draft: String) async throws -> ImportRequest {
            ImportRequest(
                id: id,
                options: try await environment.destination(parameters.add, draft: draft, by: token)
                    .options,
                source: "\(first.url)", parameters: QueryString.encode(kept), draft: draft,
                keepsGoing: parameters.keepsGoing)
        }
        var request = try await makeRequest(draft: draft)
        if let running = try await runningJob(like: request) {
            // The state has neither a list nor a query, so it cannot show that they are equal.
            guard running.request.parameters == request.parameters, !parameters.isList,
                first.url.withQuery == request.source
            else {
                throw ImportFailure(
                    .conflict,
                    "import \(running.id) is running for this source and path; follow it with "
                        + "ingest-cli imports watch, or cancel it")
            }
            return running.id
        }
        guard first.url.isWeb else {
            _ = try await entries.next()
            try await environment.perform(.start(request, list: nil))
            return request.id
        }
        var table = try await environment.destination(
            parameters.add, draft: ImportJob.tableName(of: request.id), by: token)
        table.options.expectedByteCount = 1
        try await environment.withLayer(.random(), to: table) { layer in
            let (run, sample) = try await write(first, and: &entries, to: layer)
            if parameters.isList,
                let kept = try await keptDraft(
                    like: request, below: parameters.path, having: sample)
            {
                request = try await makeRequest(draft: kept)
            }
            let list = try await layer.sealWrite(of: run)
            try await layer.finish(with: .catalog(.importing(.start(request, list: list))))
        }
        return request.id
    }

    package func cancel(_ id: String) async throws { try await environment.perform(.cancel(id)) }

    /// Call it before reporting that a job has ended, so that a recovery does not revive its drafts.
    package func recordEnds() async { await maker.peer.facts.record() }

    /// A new dataset gets the default profile of `ingest-cli add`.
    private func chooseCIDOptions(of parameters: inout AddParameters, by token: TokenRecord?)
        async throws
    {
        guard parameters.target?.hasProfile == false else { return }
        let options = try await maker.options(for: parameters, by: token)
        let known = try await maker.editor.cidOptions(for: DraftAddress(options, draft: nil))
        guard known.root == nil, known.recorded == nil else { return }
        parameters.profile = .unixfsV1_2025
        parameters.target?.hasProfile = true
    }

    private func runningJob(like request: ImportRequest) async throws -> ImportJob? {
        try await environment.driver.read { state in
            state.dataset(writtenWith: request.options).flatMap {
                state.runningImport(writing: DraftID(dataset: $0.id, name: request.draft))
            }
        }
    }

    /// The draft that another list has kept for this path, if it has files of this one. Their first
    /// lines, which name their drafts, may differ.
    private func keptDraft(
        like request: ImportRequest, below path: DatasetPath, having names: [[UInt8]]
    )
        async throws -> String?
    {
        let jobs = try await environment.driver.read { state in
            let dataset = state.dataset(writtenWith: request.options)?.id
            return state.importJobs.filter {
                $0.dataset == dataset && $0.owner == request.options.owner
                    && state.keptDraft(of: $0) != nil
            }
        }
        guard !jobs.contains(where: { $0.draft.name == request.draft }) else { return nil }
        // The listing reports a name that is no valid path.
        let paths = names.compactMap {
            try? EditPath(parsing: (path.bytes + [0x2F] + $0).drop { $0 == 0x2F }.map(\.self))
        }.sorted()
        for job in jobs.reversed() {
            let earlier = try ImportParameters(job)
            guard earlier.isList, earlier.path.components == path.components else { continue }
            let address = DraftAddress(request.options, draft: job.draft.name)
            let snapshot = try await environment.drafts.read(address, linearizable: false) { $0 }
            var rows = ChangeCursor(snapshot.view.changes())
            do {
                for path in paths {
                    _ = try await rows.change(at: path)
                    if let row = try await rows.peek(), row.isFile, path.contains(row.path) {
                        return job.draft.name
                    }
                }
            } catch  where error.isDamage {
                continue
            }
        }
        return nil
    }

    /// URLs can hold secrets, so they are stored in shards and never in the log.
    ///
    /// - Returns: Also a sample of the names.
    private func write(_ first: ListEntry, and rest: inout SourceLines, to layer: LayerBuilder)
        async throws -> (RunSummary, [[UInt8]])
    {
        var (run, next, count) = (RunWriter(linksFiles: false), Optional(first), 0)
        var (sample, step) = ([[UInt8]](), 1)
        while let entry = next {
            if sample.count == Self.sampleLimit {
                (sample, step) = (
                    stride(from: 0, to: sample.count, by: 2).map { sample[$0] }, 2 * step
                )
            }
            if count.isMultiple(of: step) { sample.append(entry.object.name) }
            guard count < Self.listLimit else {
                throw ImportFailure(.bodyTooLarge, "a list has at most \(Self.listLimit) URLs")
            }
            let item = PlanItem(action: .fetch, path: .root, object: entry.object)
            try await run.append(item.row(unit: 0, number: count)) {
                try await layer.append($0, $1)
            }
            count += 1
            next = try await rest.next()
        }
        let summary = try await run.finish { try await layer.append($0, $1) }
        return (summary, sample)
    }
}

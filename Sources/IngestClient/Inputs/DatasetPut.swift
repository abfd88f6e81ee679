import FileImport
import Glibc
import ImportPipeline
import Importer
import IngestAPI
import Multiformats

/// Uploads a source to a path of a dataset, with that dataset's CID options.
package struct DatasetPut: Sendable {
    /// What a put would do.
    package struct Preview: Encodable, Sendable {
        package enum Action: String, Encodable, Sendable {
            case add, replace, merge, keep
        }

        package let dataset: String
        package let path: String
        package let draft: String?
        package let action: Action
        /// The CID of the source.
        package let entry: String
        /// The block bytes that would be sent.
        package let bytes: UInt64
    }

    /// What is at the path that the source goes to.
    package let target: EditTargetDocument
    private let input: AddInput
    let location: DatasetLocation
    let parameters: AddParameters
    let upload: SourceUpload

    /// Finds the destination and checks what can be checked without reading the source.
    ///
    /// - Parameters:
    ///   - destination: `NAME/path`. The source keeps its name in it if it ends in a slash, if there
    ///     are several sources, or if a file is put at the root.
    ///   - options: The parameters of an add, without `name`, `target` and `draft`.
    ///   - defaultProfile: For a new dataset, if `options` has no profile.
    ///   - identity: What distinguishes the source from others when an upload is resumed.
    ///   - yieldsToLaterWrites: The put fails if one of its paths changes in the dataset from now on.
    package init(
        _ input: AddInput, to destination: String, draft: String?, options: [QueryItem],
        defaultProfile: ImportProfile, identity: [String], yieldsToLaterWrites: Bool = false,
        in context: UploadContext
    ) async throws {
        let client = context.client
        let isArchive = options.contains(QueryItem(name: "format", value: "car"))
        var target = try await context.retrying {
            try await client.editTarget(destination, isOwn: true, draft: draft)
        }
        var location = try target.location
        let datasetID = target.id
        if !isArchive {
            let source = try PutSource(input)
            let path = try source.path(at: location.path)
            let isDeeper = path.components != location.path.components
            location.path = path
            if isDeeper {
                target = try await context.retrying {
                    try await client.editTarget(location, draft: draft)
                }
            }
            try source.check(against: target, at: path)
        }
        var parameters = try Self.parameters(options, location, draft, target, defaultProfile)
        var (input, context) = (input, context)
        input.readAttributes(for: parameters.overrides)
        if context.base == .newestVersion, !isArchive,
            try await !Self.basePaysOff(for: input, at: location, target, context)
        {
            context.base = .disabled
        }
        let request = [client.addressList, QueryString.encode(parameters.queryItems)]
        // Not part of the identity: the dataset may have been created since the interrupted run.
        parameters.target?.datasetID = datasetID
        if yieldsToLaterWrites { parameters.target?.seenVersion = target.version ?? 0 }
        self.target = target
        self.input = input
        self.location = location
        self.parameters = parameters
        upload = SourceUpload(input, parameters, identity: request + identity, in: context)
    }

    /// - Returns: The upload's outcome, whose root is the source's, and its effect on the dataset.
    package func run() async throws -> (outcome: SourceUpload.Outcome, edit: EditDocument) {
        let outcome = try await upload.run()
        guard let edit = outcome.edit else {
            throw ClientError.notUnderstood(
                address: upload.client.address, what: "the response describes no edit")
        }
        return (outcome, edit)
    }

    /// Hashes the source without sending it.
    package func preview() async throws -> (preview: Preview, omissions: [WalkOmissions]) {
        let context = upload.context
        try parameters.pin.version.checkCondition(newest: target.version, of: target.dataset)
        try SourceScan.check([input], report: context.notify)
        let discarded = EntryLog { _ in }
        if let plan = try await upload.preview(newBlocks: discarded) {
            return (preview(of: plan.root, byteCount: UInt64(plan.carByteCount)), plan.omissions)
        }
        let meter = ProgressMeter(phase: "hashing")
        let pipeline = try context.workshop.makePipeline(
            parameters.importOptions(), sink: discarded)
        let job = LocalImport(input: input, pipeline: pipeline, meter: meter)
        let (root, omissions) = try await context.progress.showing(
            meter, totalByteCount: nil, job.run)
        return (preview(of: root, byteCount: root.cumulativeByteCount), omissions)
    }

    private func preview(of root: ImportedEntry, byteCount: UInt64) -> Preview {
        let action: Preview.Action =
            switch target.entry {
            case nil: .add
            case let entry? where entry.cid == root.cid.description: .keep
            case let entry?: entry.type == .directory ? .merge : .replace
            }
        return Preview(
            dataset: target.dataset, path: target.path, draft: parameters.target?.draft,
            action: action, entry: root.cid.description, bytes: byteCount)
    }

    static func parameters(
        _ options: [QueryItem], _ location: DatasetLocation, _ draft: String?,
        _ target: EditTargetDocument, _ defaultProfile: ImportProfile
    ) throws -> AddParameters {
        let hasProfile = options.contains { $0.name == "profile" }
        let recorded = hasProfile && target.areOptionsInferred ? nil : target.cidOptions
        var items =
            options + ServiceClient.items(["name": location.name, "target": "\(location.path)"])
        if let draft { items.append(QueryItem(name: "draft", value: draft)) }
        if recorded == nil, !hasProfile {
            guard target.root == nil else {
                throw SourceError(
                    "the CID options of '\(location.name)' are not recorded; specify its profile")
            }
            items.append(QueryItem(name: "profile", value: defaultProfile.rawValue))
        }
        return try AddParameters(parsing: items, now: WallTime(seconds: Int64(time(nil))))
            .adoptingCIDOptions(recorded)
    }

    /// A base costs a pass over the source before it is sent, which is wasted on new data.
    private static func basePaysOff(
        for input: AddInput, at location: DatasetLocation, _ target: EditTargetDocument,
        _ context: UploadContext
    ) async throws -> Bool {
        guard target.root != nil, target.entry != nil else { return false }
        // A stream or an archive has no paths to sample before it is read.
        guard input.stream == nil, input.archive == nil else { return true }
        for names in try PutSource.sample(of: input) {
            let file = location.of(entryAt: names)
            do {
                let found = try await context.retrying {
                    try await context.client.editTarget(file, draft: nil)
                }
                if found.entry != nil { return true }
            } catch let error as ClientError where error.errorCode == .typeConflict {
                // The draft may have removed the file that is in the way. If not, the upload reports it.
            }
        }
        return false
    }
}

extension DatasetLocation {
    /// Where an entry of a source goes that is put here.
    ///
    /// - Parameter names: Begin with the source's own.
    func of(entryAt names: [[UInt8]]) -> DatasetLocation {
        let below = names.dropFirst(path.endsInSlash ? 0 : 1)
        return DatasetLocation(name: name, path: DatasetPath(components: path.components + below))
    }
}

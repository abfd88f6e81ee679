import EditService
import FileImport
import IngestAPI
import Pinset
import PosixIO
import UploadService

/// A job as one peer may work on it, with the token's current rights.
struct AuthorizedImport: Sendable {
    let environment: ImportEnvironment
    let job: ImportJob
    let parameters: ImportParameters
    let source: SourceURL
    let token: TokenRecord?
    let permission: SourcePermission

    /// - Throws: If the token was revoked, or it or this peer does not permit the source.
    init(_ job: ImportJob, in environment: ImportEnvironment) async throws {
        (self.environment, self.job) = (environment, job)
        var parameters = try ImportParameters(job)
        parameters.add.target?.datasetID = job.dataset.rawValue
        parameters.add.pin.version.cidOptions = job.request.options.request?.cidOptions
        self.parameters = parameters
        source = try SourceURL(job.request.source)
        let options = job.request.options
        let refusal = ImportFailure(
            .forbidden,
            "the token \(options.request?.author ?? "") was revoked or has lost the import scope")
        do {
            token = try await environment.maker.owners.token(for: options)
        } catch UploadServiceError.tokenRevoked {
            throw refusal
        }
        // A job needs no further request, so no other token of the owner takes it over.
        guard token?.scopes.isDisjoint(with: [.import, .admin]) != true else { throw refusal }
        permission = try SourcePermission(environment.settings, token: token)
        try permission.check(source)
    }

    func destination(draft: DraftID) async throws -> EditDestination {
        try await environment.destination(parameters.add, draft: draft.name, by: token)
    }

    func snapshot(of draft: String, in destination: EditDestination) async throws -> DraftSnapshot {
        let address = DraftAddress(destination.options, draft: draft)
        return try await environment.drafts.read(address, linearizable: false) { $0 }
    }

    var rules: IgnoreRules { IgnoreRules(lines: parameters.ignored) }

    func withSource<Value>(meter: TransferMeter, _ body: (any SourceReader) async throws -> Value)
        async throws -> Value
    {
        if source.scheme == .file { return try await body(openDirectory()) }
        return try await SourceClient.with(
            environment.settings, limits: environment.limits, owner: job.owner, meter: meter
        ) { client in
            guard source.isWeb else {
                let bucket = try await S3Bucket(source.authority, client: client) {
                    try await environment.maker.peer.storage.workers.run {
                        try S3Account(environment: environment.settings.environment)
                    }
                }
                return try await body(
                    S3Source(url: source, bucket: bucket, hasOpaqueETags: parameters.hasOpaqueETags)
                )
            }
            return try await body(WebSource(client: client, permission: permission, entries: urls))
        }
    }

    func openDirectory() async throws -> DirectorySource {
        try await DirectorySource.open(
            source, permission: permission, privatePaths: environment.settings.privatePaths,
            ignoring: rules, followsSymlinks: parameters.followsSymlinks)
    }

    /// Until the listing completes, the table has the URLs that the request has sent.
    @Sendable private func urls(_ visit: (SourceObject) async throws -> Void) async throws {
        let table = try await snapshot(of: job.table.name, in: destination(draft: job.table))
        var items = try PlanReader(units: 0...0, in: table.view)
        while let item = try await items.next() { try await visit(item.object) }
    }
}

extension ImportParameters {
    package init(_ job: ImportJob) throws {
        try self.init(parsing: QueryString.parse(stored: job.request.parameters), now: .zero)
    }
}

import FileImport
import IngestAPI

/// An ingestd service to upload to, edit and read from.
///
/// ```swift
/// let service = IngestService(address: "http://127.0.0.1:9094")
/// let root = try await service.upload(FileTree("photos"), options: .init(name: "photos"))
/// print(root.cid)
/// ```
public struct IngestService: Sendable {
    /// `SCHEME://HOST[:PORT][/PREFIX]`, or several addresses of one cluster, separated by commas. The
    /// client then uses whichever works. An `https` address honours `HTTPS_PROXY` and `NO_PROXY`.
    public var address: String
    /// A bearer token if the service requires one: with the `ingest` scope to write, `read` to read.
    public var token: String?
    /// Allows sending the token to an `http://` address that is not loopback.
    public var allowsInsecureHTTP = false
    /// Certificates in PEM format to trust instead of the system's.
    public var trustedCertificates: String?
    /// Receives one-line messages about retries, resumed uploads and unreadable files.
    public var onNotice: @Sendable (String) -> Void = { _ in }

    public init(address: String, token: String? = nil) {
        self.address = address
        self.token = token
    }

    /// Uploads and pins a tree. The service verifies every block.
    ///
    /// Transient failures are retried. After a cancellation or a crash, the same call continues an
    /// upload of 32 MiB or more with the blocks that are stored.
    ///
    /// - Returns: The root, once all of its shards are durable.
    /// - Throws: `CancellationError` or `UploadFailure`.
    public func upload(
        _ tree: FileTree, options: UploadOptions = UploadOptions()
    ) async throws -> ImportedTree {
        try await uploadVersion(tree, options: options).root
    }

    /// Like `upload`, and also reports the dataset version.
    public func uploadVersion(_ tree: FileTree, options: UploadOptions) async throws -> UploadResult
    {
        try await withClient { client in
            var input = try tree.makeInput()
            let requested = try options.parameters(for: tree)
            var context = try UploadContext(
                client, retryDuration: options.retryDuration, notify: onNotice)
            (context.base, context.rehashes) = (options.base, options.rehashes)
            let target = try await context.targetDataset(of: requested.pin)
            let parameters = try target.completing(requested, hasProfile: tree.chosenProfile != nil)
            if let warning = target.cidOptionsWarning(for: parameters) { onNotice(warning) }
            input.readAttributes(for: parameters.overrides)
            let identity =
                try [client.addressList, QueryString.encode(requested.queryItems)]
                + tree.identity(input) + parameters.inheritedIdentity(after: requested)
            let upload = SourceUpload(input, parameters, identity: identity, in: context)
            let outcome = try await upload.run()
            return UploadResult(
                root: ImportedTree(outcome.root, outcome.omissions),
                version: outcome.dataset?.version,
                isNewVersion: outcome.dataset?.created ?? false)
        }
    }

    /// Runs one public call, and converts its errors.
    func withClient<Value>(_ body: (ServiceClient) async throws -> Value) async throws -> Value {
        do {
            return try await ServiceClient.withClient(
                try ServiceConfiguration.all(in: address).map(completed), body)
        } catch let error as CallerError {
            throw error.cause
        } catch {
            try Task.checkCancellation()
            throw ServiceFailure(error)
        }
    }

    private func completed(_ plain: ServiceConfiguration) throws -> ServiceConfiguration {
        var configuration = plain
        configuration.token = token.map { TextFile.trimmed($0) }
        configuration.allowsInsecureHTTP = allowsInsecureHTTP
        configuration.caFile = trustedCertificates.map { (path: "trustedCertificates", text: $0) }
        configuration.proxy = try ForwardProxy.selected(
            for: configuration, environment: environment)
        return configuration
    }
}

/// An error of a closure that the caller passed, which reaches the caller unchanged.
struct CallerError: Error {
    let cause: any Error

    static func wrapping(_ body: () throws -> Void) throws(CallerError) {
        do {
            try body()
        } catch {
            throw CallerError(cause: error)
        }
    }
}

extension FileTree {
    /// What distinguishes this source from others when an upload is resumed.
    func identity(_ input: AddInput) throws -> [String] {
        try ["\(includesHidden) \(followsSymlinks)"] + ignorePatterns + input.absolutePaths()
    }
}

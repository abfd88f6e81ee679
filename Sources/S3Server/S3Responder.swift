import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import Multiformats
import Pinset
import S3Protocol

/// Takes an S3 request through authentication and its call, and turns errors into responses.
package struct S3Responder: HTTPResponder {
    package typealias Context = APIContext

    /// What the metrics and the audit log get, as far as it became known.
    private struct Record {
        var operation: S3Operation?
        var actor: AuditActor
        var formPath: String?
        let served = ServedVersion()
    }

    let store: BucketStore
    let settings: S3Settings
    let parts = PartWriter()

    private var services: ListenerServices { store.services }

    package func respond(to http: Request, context: APIContext) async throws -> Response {
        let start = ContinuousClock.now
        let id = withUnsafeBytes(of: UInt64.random(in: 0 ... .max)) { Hexadecimal.text($0) }
        var record = Record(
            actor: AuditActor(clientOf: context))
        var response: Response
        do {
            response =
                if let preflight = services.preflight(http) { preflight } else {
                    try await serve(http, context: context, id: id, record: &record)
                }
        } catch {
            let failure = await namingIdleData(
                in: store.failure(error, requestID: id), for: record.actor)
            response = .xml(failure.document(requestID: id), status: failure.code.status)
        }
        response["x-amz-request-id"] = id
        record.served.describe(in: &response)
        return services.finish(
            response, to: http, context: context, label: record.operation.map { "s3:" + $0.name },
            path: record.formPath, by: record.actor, id: id, start: start)
    }

    private func serve(_ http: Request, context: APIContext, id: String, record: inout Record)
        async throws -> Response
    {
        guard http.method != .options || http.headers[.origin] == nil else {
            throw S3Error(.accessDenied, "the page's origin is not listed in api.cors-origins")
        }
        let addressed = try S3Request(RequestHead(http.head), domains: settings.domains)
        record.operation = addressed.operation
        record.actor.request = "s3:" + addressed.operation.name
        let upload =
            addressed.operation == .postObject
            ? try await FormUpload(http, context: context, services: services) : nil
        let request = try upload?.form.request(in: addressed.bucket) ?? addressed
        record.formPath = upload.map { _ in addressed.path(of: request.key) }
        let (digest, chain) = try await authenticate(request, form: upload?.form)
        let authority = http.head.authority ?? ""
        let token = try await services.admit(
            http, digest: digest, scopes: Self.scopes(for: request.operation),
            isHostKnown: settings.isOwn(host: authority), context: context, actor: &record.actor)
        let call = S3Call(
            request: request, id: id, token: token, chain: chain, http: http,
            context: context, store: store, parts: parts,
            bucketURL: settings.origin(ofHost: authority) + addressed.path(of: []),
            served: record.served)
        if request.operation.isRead { return try await run(call, upload: upload) }
        return try await record.actor.serve(behind: services.admission.admit()) {
            try await run(call, upload: upload)
        }
    }

    private func namingIdleData(in failure: S3Error, for actor: AuditActor) async -> S3Error {
        let code: ErrorCode
        switch failure.code {
        case .quotaExceeded: code = .quotaExceeded
        case .insufficientStorage: code = .noSpace
        default: return failure
        }
        return S3Error(
            failure.code, await services.namingIdleData(in: failure.message, code: code, for: actor)
        )
    }

    /// - Returns: The digest of the token whose key signed the request; `nil` without tokens.
    private func authenticate(_ request: S3Request, form: PostForm?) async throws
        -> ([UInt8]?, SignatureChain?)
    {
        guard services.requiresTokens else { return (nil, nil) }
        if let form {
            if let signature = try FormSignature(of: form) {
                return try await verify(signature.accessKey) {
                    try signature.verify(secret: $0)
                    return nil
                }
            }
        } else if let link = try Version2Link(request) {
            return try await verify(link.accessKey) {
                try link.verify(secret: $0, now: .now)
                return nil
            }
        } else if let signature = try RequestSignature(of: request.head) {
            return try await verify(signature.accessKey) {
                try signature.verify(request.head, secret: $0, now: .now)
            }
        }
        throw S3Error(
            .accessDenied, "the request is not signed; `ingest-cli s3 credentials` prints your keys"
        )
    }

    /// - Parameter check: Verifies the signature with one of the access key's secrets.
    private func verify(_ accessKey: String, _ check: (String) throws -> SignatureChain?)
        async throws -> ([UInt8]?, SignatureChain?)
    {
        guard let id = KeyPair.tokenID(ofAccessKey: accessKey),
            let digest = try await services.digest(ofToken: id)
        else {
            throw S3Error(
                .invalidAccessKeyID,
                "the access key is unknown or revoked; `ingest-cli s3 credentials` prints your keys"
            )
        }
        let secrets = settings.keys(tokenID: id, digest: digest).map(\.secret)
        do {
            return (digest, try check(secrets[0]))
        } catch let error as S3Error where error.code == .signatureDoesNotMatch && secrets.count > 1
        {
            return (digest, try check(secrets[1]))
        }
    }

    /// A writer may list its owner's buckets, as sync tools must, but not download from them.
    private static func scopes(for operation: S3Operation) -> Set<AccessScope> {
        operation == .getObject ? [.read] : operation.isRead ? [.read, .ingest] : [.ingest]
    }

    private func run(_ call: S3Call, upload: FormUpload?) async throws -> Response {
        try await call.checkOwner(of: call.request.bucket, against: "x-amz-expected-bucket-owner")
        return switch call.request.operation {
        case .listBuckets: try await call.listBuckets()
        case .createBucket: try await call.createBucket()
        case .deleteBucket: try await call.deleteBucket()
        case .headBucket, .getBucketLocation, .getBucketVersioning: try await call.describeBucket()
        case .listObjects, .listObjectsV2, .listObjectVersions: try await call.listObjects()
        case .headObject, .getObject: try await call.getObject()
        case .getObjectAttributes: try await call.getObjectAttributes()
        case .listObjectAnnotations: try await call.listObjectAnnotations()
        case .getObjectTagging: try await call.getObjectTagging()
        case .putObjectTagging, .deleteObjectTagging: try await call.setObjectTags()
        case .getBucketTagging: try await call.getBucketTagging()
        case .putBucketTagging, .deleteBucketTagging: try await call.setBucketTags()
        case .getObjectAcl, .getBucketAcl: try await call.getACL()
        case .putObjectAcl, .putBucketAcl: try await call.putACL()
        case .putObject, .postObject:
            if let upload { try await call.postObject(upload) } else { try await call.putObject() }
        case .copyObject: try await call.copyObject()
        case .deleteObject: try await call.deleteObject()
        case .deleteObjects: try await call.deleteObjects()
        case .createMultipartUpload: try await call.createMultipartUpload()
        case .uploadPart: try await call.uploadPart()
        case .uploadPartCopy: try await call.uploadPartCopy()
        case .completeMultipartUpload: try await call.completeMultipartUpload()
        case .abortMultipartUpload: try await call.abortMultipartUpload()
        case .listParts: try await call.listParts()
        case .listMultipartUploads: try await call.listMultipartUploads()
        }
    }
}

extension RequestHead {
    fileprivate init(_ head: HTTPRequest) throws {
        let fields = head.headerFields.map { (name: $0.name.canonicalName, value: $0.value) }
        try self.init(
            method: head.method.rawValue, target: head.path ?? "",
            headers: [("host", head.authority ?? "")] + fields.filter { $0.name != "host" })
    }
}

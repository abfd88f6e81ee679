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

    let store: BucketStore
    let settings: S3Settings

    private var services: ListenerServices { store.services }

    package func respond(to http: Request, context: APIContext) async throws -> Response {
        let start = ContinuousClock.now
        let id = withUnsafeBytes(of: UInt64.random(in: 0 ... .max)) { Hexadecimal.text($0) }
        var (operation, token): (S3Operation?, TokenRecord?)
        var response: Response
        do {
            let request = try S3Request(RequestHead(http.head), domains: settings.domains)
            operation = request.operation
            let (digest, chain) = try await authenticate(request.head)
            token = try await services.admit(
                http, digest: digest, scopes: Self.scopes(for: request.operation),
                isHostKnown: settings.isOwn(host: http.head.authority ?? ""), context: context)
            response = try await run(
                S3Call(
                    request: request, id: id, token: token, chain: chain, http: http,
                    context: context, store: store))
        } catch {
            let failure = store.failure(error, requestID: id)
            response = .xml(failure.document(requestID: id), status: failure.code.status)
        }
        response["x-amz-request-id"] = id
        return services.finish(
            response, to: http, context: context, label: operation.map { "s3:" + $0.name },
            by: token,
            id: id, start: start)
    }

    /// - Returns: The digest of the token whose key signed the request; `nil` without tokens.
    private func authenticate(_ head: RequestHead) async throws -> ([UInt8]?, SignatureChain?) {
        guard services.requiresTokens else { return (nil, nil) }
        guard let signature = try RequestSignature(of: head) else {
            throw S3Error(
                .accessDenied,
                "the request is not signed; `ingest-cli s3 credentials` prints your keys")
        }
        guard let id = KeyPair.tokenID(ofAccessKey: signature.accessKey),
            let digest = try await services.digest(ofToken: id)
        else {
            throw S3Error(
                .invalidAccessKeyID,
                "the access key is unknown or revoked; `ingest-cli s3 credentials` prints your keys"
            )
        }
        let secret = settings.keys(tokenID: id, digest: digest).secret
        return (digest, try signature.verify(head, secret: secret, now: .now))
    }

    /// A writer may list its owner's buckets, as sync tools must, but not download from them.
    private static func scopes(for operation: S3Operation) -> Set<AccessScope> {
        operation == .getObject ? [.read] : operation.isRead ? [.read, .ingest] : [.ingest]
    }

    private func run(_ call: S3Call) async throws -> Response {
        try await call.checkExpectedOwner()
        return switch call.request.operation {
        case .listBuckets: try await call.listBuckets()
        case .createBucket: try await call.createBucket()
        case .deleteBucket: try await call.deleteBucket()
        case .headBucket, .getBucketLocation, .getBucketVersioning: try await call.describeBucket()
        case .listObjects, .listObjectsV2, .listObjectVersions: try await call.listObjects()
        case .headObject, .getObject: try await call.getObject()
        case .getObjectAttributes: try await call.getObjectAttributes()
        case .getObjectTagging: try await call.getObjectTagging()
        case .putObject: try await call.putObject()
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

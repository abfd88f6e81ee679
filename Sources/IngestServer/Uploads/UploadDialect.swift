import Foundation
import HTTPTypes
import Hummingbird
import Importer
import IngestAPI
import NIOCore
import S3Protocol
import UploadService

extension HTTPField.Name {
    static let uploadOffset = HTTPField.Name("Upload-Offset")!
    static let uploadComplete = HTTPField.Name("Upload-Complete")!
    static let uploadLength = HTTPField.Name("Upload-Length")!
    static let uploadLimit = HTTPField.Name("Upload-Limit")!
    /// Seconds that an upload stays while nothing is sent, where that is to be less than for others.
    static let uploadContinues = HTTPField.Name("Upload-Continues")!
    static let uploadLease = HTTPField.Name("Upload-Lease")!
    /// The upload that a new stream joins.
    static let uploadJoins = HTTPField.Name("Upload-Joins")!
    /// The client of a new stream can send its blocks again.
    static let uploadRepeatable = HTTPField.Name("Upload-Repeatable")!
    /// The most streams that one client should send to this peer at a time.
    static let uploadOfflineBytes = HTTPField.Name("Upload-Offline-Bytes")!
    static let uploadWarning = HTTPField.Name("Upload-Warning")!
    static let uploadStreams = HTTPField.Name("Upload-Streams")!
    /// About how many blocks the streams of a new upload will send.
    static let uploadBlocks = HTTPField.Name("Upload-Blocks")!
    static let uploadRenew = HTTPField.Name("Upload-Renew")!
    static let uploadDraftInteropVersion = HTTPField.Name("Upload-Draft-Interop-Version")!
    /// The root of a complete upload.
    static let uploadRoot = HTTPField.Name("Upload-Root")!
    static let tusResumable = HTTPField.Name("Tus-Resumable")!
    static let tusVersion = HTTPField.Name("Tus-Version")!
    static let tusExtension = HTTPField.Name("Tus-Extension")!
    static let uploadMetadata = HTTPField.Name("Upload-Metadata")!
    static let uploadDeferLength = HTTPField.Name("Upload-Defer-Length")!
    static let uploadExpires = HTTPField.Name("Upload-Expires")!
    static let acceptPatch = HTTPField.Name("Accept-Patch")!
    static let methodOverride = HTTPField.Name("X-HTTP-Method-Override")!
    static let idempotencyKey = HTTPField.Name("Idempotency-Key")!
}

/// Which of the two protocols for uploads in pieces a client speaks, and how it is answered.
enum UploadDialect {
    /// *Resumable Uploads for HTTP*, revision 11 of the IETF's draft, interop version 8.
    case draft
    /// tus 1.0.0 (https://tus.io/protocols/resumable-upload).
    case tus

    private static let tusVersion = "1.0.0"
    private static let tusExtensions =
        "creation,creation-with-upload,creation-defer-length,termination,expiration"

    init(_ request: Request) throws {
        switch request.headers[.tusResumable] {
        case nil: self = .draft
        case Self.tusVersion: self = .tus
        case let version?:
            throw Problem(
                .protocolVersion,
                "tus version \(version.prefix(20)) is not supported; use \(Self.tusVersion)")
        }
    }

    /// What tus wants of every answer, also of an error.
    static func tusFields(for request: Request, status: HTTPResponse.Status) -> HTTPFields {
        guard request.headers[.tusResumable] != nil else { return [:] }
        var fields: HTTPFields = [.tusResumable: tusVersion]
        if status == .preconditionFailed { fields[.tusVersion] = tusVersion }
        return fields
    }

    /// What the bytes of a `PATCH` are sent as.
    var patchType: String {
        switch self {
        case .draft: APIField.partialUpload
        case .tus: "application/offset+octet-stream"
        }
    }

    /// Interop version 5 of the draft did not define a media type yet.
    func requiresPatchType(_ request: Request) -> Bool {
        self == .tus || request.headers[.uploadDraftInteropVersion] != "5"
    }

    /// tus clients retry after 503, but not after 429.
    func admitting<Value>(_ admit: () throws -> Value) throws -> Value {
        do {
            return try admit()
        } catch let error as UploadServiceError where self == .tus {
            throw Problem(
                .unavailable, error.description, retryAfterSeconds: error.retryAfterSeconds)
        }
    }

    // MARK: - Answers

    private static let interopVersion = "8"

    /// Whether the client knows what 104 says, as far as it tells: it means something only in one version of
    /// the draft. Never through a proxy: nginx treats 104 as the final response.
    func knowsResumptionSupported(_ request: Request) -> Bool {
        self == .draft && request.headers[.uploadDraftInteropVersion] == Self.interopVersion
            && !ReverseProxy.isDetected(in: request.headers)
    }

    /// `104 Upload Resumption Supported`, while a body is being taken.
    static func resumptionSupported(_ fields: HTTPFields) -> HTTPResponse {
        var fields = fields
        fields[.uploadDraftInteropVersion] = interopVersion
        return HTTPResponse(
            status: .init(code: 104, reasonPhrase: "Upload Resumption Supported"),
            headerFields: fields)
    }

    /// What is promised of all uploads: there is no limit but that of time.
    static func limits(lease: Int64) -> HTTPFields {
        [
            .uploadLimit: limitText(lease), .tusResumable: tusVersion, .tusVersion: tusVersion,
            .tusExtension: tusExtensions,
            .acceptPatch: [draft, tus].map(\.patchType).joined(separator: ", "),
        ]
    }

    /// Where an upload stands that is not complete.
    ///
    /// - Parameter lease: Seconds from now after which it is aborted.
    func fields(_ progress: UploadResource.Progress, lease: Int64) -> HTTPFields {
        var fields: HTTPFields = [.uploadOffset: "\(progress.offset)"]
        if let length = progress.length { fields[.uploadLength] = "\(length)" }
        switch self {
        case .draft:
            fields[.uploadComplete] = "?0"
            fields[.uploadLimit] = Self.limitText(lease)
        case .tus:
            fields[.tusResumable] = Self.tusVersion
            if progress.length == nil { fields[.uploadDeferLength] = "1" }
            fields[.uploadMetadata] = progress.metadata
            fields[.uploadExpires] = WallTime(seconds: WallTime.now.seconds + Int64(lease)).httpDate
        }
        return fields
    }

    /// What is said of a complete upload.
    func fields(_ upload: CompleteUpload) -> HTTPFields {
        var fields: HTTPFields = [
            .uploadRoot: "\(upload.root)", .uploadOffset: "\(upload.length)",
            .uploadLength: "\(upload.length)",
        ]
        switch self {
        case .tus:
            fields[.tusResumable] = Self.tusVersion
            fields[.uploadMetadata] = upload.metadata
        case .draft:
            fields[.uploadComplete] = "?1"
            fields[.uploadLimit] = "min-size=0"
        }
        return fields
    }

    /// The answer to whoever has sent the last byte.
    func response(_ upload: CompleteUpload, line: [UInt8]) -> Response {
        let fields = fields(upload)
        switch self {
        case .tus: return Response(status: .noContent, headers: fields)
        case .draft:
            var response = Response(
                status: .ok, headers: fields,
                body: ResponseBody(byteBuffer: ByteBuffer(bytes: line)))
            response.headers[.contentType] = APIField.json
            return response
        }
    }

    /// The answer to whoever has aborted an upload.
    var aborted: Response {
        Response(
            status: .noContent, headers: self == .tus ? [.tusResumable: Self.tusVersion] : [:])
    }

    static func limitText(_ lease: Int64) -> String { "min-size=0, max-age=\(lease)" }

    // MARK: - Requests

    /// The file's name, as the client tells it in this dialect.
    func filename(_ request: Request) throws -> String? {
        if self == .draft {
            return request.headers[.contentDisposition].flatMap {
                PartHeader.filename(inDisposition: $0)
            }
        }
        guard let text = request.headers[.uploadMetadata] else { return nil }
        guard let values = UploadFields.metadata(text) else {
            throw Problem(
                .badRequest, "Upload-Metadata must contain unique keys with base64 values")
        }
        guard let name = values["filename"] ?? values["name"] else { return nil }
        guard let text = String(validating: name, as: UTF8.self) else {
            throw Problem(.badRequest, "the file name in Upload-Metadata is not valid UTF-8")
        }
        return text
    }

    /// - Throws: Unless a client of tus that opens an upload says its length, or that it will.
    func checkOpening(_ request: Request) throws {
        guard self == .tus else { return }
        let isDeferred = request.headers[.uploadDeferLength]
        guard isDeferred == nil || isDeferred == "1",
            (isDeferred == nil) == (request.headers[.uploadLength] != nil)
        else {
            throw Problem(
                .badRequest, "send exactly one of Upload-Length and Upload-Defer-Length: 1")
        }
    }
}

/// Every kind of error the API answers with. Raw values are stable: programs compare them.
package enum ErrorCode: String, CaseIterable, Sendable {
    // The request is wrong
    case badRequest = "bad-request"
    case badParameter = "bad-parameter"
    case badMultipart = "bad-multipart"
    case badEncoding = "bad-encoding"
    case badCAR = "bad-car"
    case badArchive = "bad-archive"
    case badCID = "bad-cid"
    case badPeerID = "bad-peer-id"
    case badJSON = "bad-json"
    case badPath = "bad-path"
    case emptyUpload = "empty-upload"
    case severalRoots = "several-roots"
    /// A block is larger than blocks may be, or than the shard size asked for.
    case blockTooLarge = "block-too-large"
    case bodyCut = "body-cut"

    // Who asks
    case unauthorized = "unauthorized"
    case forbidden = "forbidden"
    case quotaExceeded = "quota-exceeded"

    // What is asked for is not there
    case pathUnknown = "path-unknown"
    case notFound = "not-found"
    case pinNotFound = "pin-not-found"
    case blockNotFound = "block-not-found"
    case shardNotFound = "shard-not-found"
    case uploadNotFound = "upload-not-found"
    case peerNotFound = "peer-not-found"
    case diskNotFound = "disk-not-found"
    case draftNotFound = "draft-not-found"
    case methodNotAllowed = "method-not-allowed"
    case notAcceptable = "not-acceptable"

    // It does not go with what is there
    case pathConflict = "path-conflict"
    case conflict = "conflict"
    case tooFewPeers = "too-few-peers"
    case lengthRequired = "length-required"
    case preconditionFailed = "precondition-failed"
    case bodyTooLarge = "body-too-large"
    case mediaTypeUnsupported = "media-type-unsupported"
    case encodingUnsupported = "encoding-unsupported"
    case rangeNotSatisfiable = "range-not-satisfiable"
    case tooManyUploads = "too-many-uploads"
    case tooManyRequests = "too-many-requests"
    case offsetMismatch = "offset-mismatch"
    case lengthMismatch = "length-mismatch"
    /// The upload was aborted, or removed after it had not been touched for long.
    case uploadGone = "upload-gone"
    case uploadComplete = "upload-complete"
    /// What is sent again is not what was sent before.
    case contentChanged = "content-changed"
    /// The upload would let a pin end earlier.
    case pinnedLonger = "pinned-longer"
    /// A partial CAR omits a block that its base cannot provide.
    case baseBlockMissing = "base-block-missing"
    /// The dataset's newest version is not the one that `if-version` names.
    case versionConflict = "version-conflict"
    /// A commit would replace paths that have changed since its draft wrote them.
    case commitConflict = "commit-conflict"
    /// Changes that are pending in the draft of S3 would hide a write.
    case uncommittedObjects = "uncommitted-objects"
    case versionTagged = "version-tagged"
    case versionLocked = "version-locked"
    /// A reference matches several datasets.
    case ambiguousReference = "ambiguous-reference"
    /// An edit needs a directory where a file is, or the reverse.
    case typeConflict = "type-conflict"
    /// An upload looks like an accident that would replace content.
    case wouldReplace = "would-replace"
    case cidOptionsDiffer = "cid-options-differ"
    case upgradeRequired = "upgrade-required"
    case protocolVersion = "protocol-version"

    // The service cannot
    case internalError = "internal-error"
    case notImplemented = "not-implemented"
    case compressionUnavailable = "compression-unavailable"
    case unavailable = "unavailable"
    /// An operator has said that nothing is to change.
    case readOnly = "read-only"
    case shuttingDown = "shutting-down"
    case shardUnreadable = "shard-unreadable"
    case noSpace = "no-space"

    /// The HTTP status.
    package var status: Int {
        switch self {
        case .badRequest, .badParameter, .badMultipart, .badEncoding, .badCAR, .badArchive, .badCID,
            .badPeerID, .badJSON, .badPath, .emptyUpload, .severalRoots, .blockTooLarge, .bodyCut,
            .lengthMismatch:
            400
        case .unauthorized: 401
        case .forbidden, .quotaExceeded: 403
        case .pathUnknown, .notFound, .pinNotFound, .blockNotFound, .shardNotFound,
            .uploadNotFound, .peerNotFound, .diskNotFound, .draftNotFound:
            404
        case .methodNotAllowed: 405
        case .notAcceptable: 406
        case .versionConflict, .versionTagged, .versionLocked, .ambiguousReference, .typeConflict,
            .wouldReplace, .cidOptionsDiffer:
            409
        case .pathConflict, .conflict, .tooFewPeers, .offsetMismatch, .uploadComplete,
            .contentChanged, .pinnedLonger, .baseBlockMissing, .upgradeRequired:
            409
        case .commitConflict, .uncommittedObjects: 409
        case .uploadGone: 410
        case .lengthRequired: 411
        case .preconditionFailed, .protocolVersion: 412
        case .bodyTooLarge: 413
        case .mediaTypeUnsupported, .encodingUnsupported: 415
        case .rangeNotSatisfiable: 416
        case .tooManyUploads, .tooManyRequests: 429
        case .internalError: 500
        case .notImplemented, .compressionUnavailable: 501
        case .unavailable, .readOnly, .shuttingDown, .shardUnreadable: 503
        case .noSpace: 507
        }
    }

    /// The `type` of RFC 9457.
    package var type: String {
        registeredName.map { "https://iana.org/assignments/http-problem-types#\($0)" }
            ?? "urn:ingestd:error:\(rawValue)"
    }

    /// Whether *Resumable Uploads for HTTP* registers the type.
    package var isRegistered: Bool { registeredName != nil }

    private var registeredName: String? {
        switch self {
        case .offsetMismatch: "mismatching-upload-offset"
        case .lengthMismatch: "inconsistent-upload-length"
        case .uploadComplete: "completed-upload"
        default: nil
        }
    }

    /// The `title` of RFC 9457: the same for every error of this kind.
    package var title: String {
        switch self {
        case .badRequest: "The request is malformed"
        case .badParameter: "Invalid parameter"
        case .badMultipart: "The multipart body is malformed"
        case .badEncoding: "The compressed body is corrupt"
        case .badArchive: "The archive cannot be unpacked"
        case .badCAR: "The CAR is malformed or incomplete"
        case .badCID: "Unknown dataset or invalid CID"
        case .badPeerID: "Not a peer ID"
        case .badJSON: "The JSON body is malformed"
        case .badPath: "A path in the upload cannot be stored"
        case .emptyUpload: "The upload has no entries"
        case .severalRoots: "The upload has more than one root"
        case .blockTooLarge: "A block is too large"
        case .bodyCut: "The body is truncated"
        case .unauthorized: "A valid token is required"
        case .forbidden: "The token does not allow this"
        case .quotaExceeded: "Token quota exceeded"
        case .pathUnknown: "No such path"
        case .notFound: "Not found"
        case .pinNotFound: "No such pin"
        case .blockNotFound: "No such block"
        case .shardNotFound: "No such shard"
        case .uploadNotFound: "No such upload"
        case .peerNotFound: "No such server"
        case .diskNotFound: "No such disk"
        case .draftNotFound: "No such draft"
        case .methodNotAllowed: "Method not allowed"
        case .notAcceptable: "The requested format is not available"
        case .pathConflict: "A path occurs twice in the upload"
        case .conflict: "The request conflicts with the current state"
        case .tooFewPeers: "Too few servers for the requested replicas"
        case .lengthRequired: "The length of the body is required"
        case .preconditionFailed: "Precondition failed"
        case .bodyTooLarge: "The body is too large"
        case .mediaTypeUnsupported: "The media type is not supported"
        case .encodingUnsupported: "The content encoding is not supported"
        case .rangeNotSatisfiable: "The range is outside the content"
        case .tooManyUploads: "Too many concurrent uploads"
        case .tooManyRequests: "Too many requests"
        case .offsetMismatch: "Upload offset mismatch"
        case .lengthMismatch: "Upload length mismatch"
        case .uploadGone: "The upload was aborted"
        case .uploadComplete: "The upload is complete"
        case .contentChanged: "The content changed during the upload"
        case .baseBlockMissing: "A block is in neither the upload nor its base"
        case .versionConflict: "The dataset has a different newest version"
        case .commitConflict: "The commit would replace newer changes"
        case .uncommittedObjects: "The paths have uncommitted S3 changes"
        case .versionTagged: "The version is tagged"
        case .versionLocked: "The version is locked"
        case .ambiguousReference: "The reference matches several datasets"
        case .typeConflict: "A file and a directory conflict"
        case .wouldReplace: "The upload would replace content unintentionally"
        case .cidOptionsDiffer: "The CID options differ from the dataset's"
        case .upgradeRequired: "A newer cluster version is required"
        case .pinnedLonger: "The root is already pinned with a longer lifetime"
        case .protocolVersion: "The protocol version is not supported"
        case .internalError: "The service failed"
        case .notImplemented: "Not implemented"
        case .compressionUnavailable: "Compression is not available"
        case .unavailable: "The service is not available"
        case .readOnly: "The cluster is read-only"
        case .shuttingDown: "The service is stopping"
        case .shardUnreadable: "Disks failed during the upload"
        case .noSpace: "Not enough space"
        }
    }
}

/// An error that knows what the API calls it.
package protocol CodedError: Error, CustomStringConvertible {
    var errorCode: ErrorCode { get }
    var retryAfterSeconds: Int? { get }
    /// The offset of an upload, and the different one that the client sent.
    var offsets: (expected: Int, provided: Int)? { get }
}

extension CodedError {
    package var retryAfterSeconds: Int? { nil }
    package var offsets: (expected: Int, provided: Int)? { nil }
}

/// The supported calls.
package enum S3Operation: String, CaseIterable, Sendable {
    case listBuckets, createBucket, headBucket, deleteBucket, getBucketLocation, getBucketVersioning
    case listObjects, listObjectsV2, listObjectVersions
    case headObject, getObject, getObjectAttributes, listObjectAnnotations
    case putObject, postObject, copyObject, deleteObject, deleteObjects
    case getObjectTagging, putObjectTagging, deleteObjectTagging
    case getBucketTagging, putBucketTagging, deleteBucketTagging
    case getObjectAcl, putObjectAcl, getBucketAcl, putBucketAcl
    case createMultipartUpload, uploadPart, uploadPartCopy, completeMultipartUpload
    case abortMultipartUpload, listParts, listMultipartUploads

    init(_ head: RequestHead, hasBucket: Bool, hasKey: Bool) throws(S3Error) {
        let found =
            hasKey
            ? Self.onObject(head)
            : hasBucket ? Self.onBucket(head) : head.method == "GET" ? .listBuckets : nil
        guard let found else {
            let isKnown = ["GET", "HEAD", "PUT", "POST", "DELETE"].contains(head.method)
            throw S3Error(
                isKnown ? .notImplemented : .methodNotAllowed,
                "this \(head.method.prefix(20)) request is not a supported call")
        }
        self = found
    }

    /// Amazon's name of the call.
    package var name: String { rawValue.prefix(1).uppercased() + rawValue.dropFirst() }

    package var isRead: Bool { ["list", "head", "get"].contains(where: rawValue.hasPrefix) }

    var createsKey: Bool {
        [.putObject, .postObject, .copyObject, .createMultipartUpload].contains(self)
    }

    /// The query parameters that the call understands.
    var parameters: [String] {
        let listing = ["prefix", "delimiter", "encoding-type"]
        return switch self {
        case .listBuckets: ["prefix", "max-buckets", "continuation-token", "bucket-region"]
        case .getBucketLocation: ["location"]
        case .getBucketVersioning: ["versioning"]
        case .listObjects: listing + ["max-keys", "marker"]
        case .listObjectsV2:
            listing + ["max-keys", "list-type", "continuation-token", "start-after", "fetch-owner"]
        case .listObjectVersions:
            listing + ["max-keys", "versions", "key-marker", "version-id-marker"]
        case .listMultipartUploads:
            listing + ["uploads", "max-uploads", "key-marker", "upload-id-marker"]
        case .headObject, .getObject:
            ["versionId", "partNumber"] + ObjectAttributes.storedHeaders.map { "response-" + $0 }
        case .getObjectAttributes: ["attributes", "versionId"]
        case .listObjectAnnotations:
            [
                "annotation", "annotation-prefix", "continuation-token", "max-annotation-results",
                "versionId",
            ]
        case .getObjectTagging, .putObjectTagging, .deleteObjectTagging: ["tagging", "versionId"]
        case .getBucketTagging, .putBucketTagging, .deleteBucketTagging: ["tagging"]
        case .getObjectAcl, .putObjectAcl: ["acl", "versionId"]
        case .getBucketAcl, .putBucketAcl: ["acl"]
        case .deleteObject: ["versionId"]
        case .deleteObjects: ["delete"]
        case .createMultipartUpload: ["uploads"]
        case .uploadPart, .uploadPartCopy: ["uploadId", "partNumber"]
        case .completeMultipartUpload, .abortMultipartUpload: ["uploadId"]
        case .listParts: ["uploadId", "max-parts", "part-number-marker"]
        case .createBucket, .headBucket, .deleteBucket, .putObject, .postObject, .copyObject: []
        }
    }

    private static func onBucket(_ head: RequestHead) -> Self? {
        func has(_ name: String) -> Bool { head.parameter(name) != nil }
        return switch head.method {
        case "GET" where has("location"): .getBucketLocation
        case "GET" where has("versioning"): .getBucketVersioning
        case "GET" where has("versions"): .listObjectVersions
        case "GET" where has("uploads"): .listMultipartUploads
        case "GET" where has("tagging"): .getBucketTagging
        case "GET" where has("acl"): .getBucketAcl
        case "GET": head.parameter("list-type")?.lossyText == "2" ? .listObjectsV2 : .listObjects
        case "HEAD": .headBucket
        case "PUT" where has("tagging"): .putBucketTagging
        case "PUT" where has("acl"): .putBucketAcl
        case "PUT": .createBucket
        case "DELETE": has("tagging") ? .deleteBucketTagging : .deleteBucket
        case "POST": has("delete") ? .deleteObjects : .postObject
        default: nil
        }
    }

    private static func onObject(_ head: RequestHead) -> Self? {
        func has(_ name: String) -> Bool { head.parameter(name) != nil }
        let isCopy = head["x-amz-copy-source"] != nil
        return switch head.method {
        case "GET" where has("uploadId"): .listParts
        case "GET" where has("attributes"): .getObjectAttributes
        case "GET" where has("tagging"): .getObjectTagging
        case "GET" where has("acl"): .getObjectAcl
        case "GET" where has("annotation"): .listObjectAnnotations
        case "GET": .getObject
        case "HEAD": .headObject
        case "PUT" where has("uploadId"): isCopy ? .uploadPartCopy : .uploadPart
        case "PUT" where has("tagging"): .putObjectTagging
        case "PUT" where has("acl"): .putObjectAcl
        case "PUT": isCopy ? .copyObject : .putObject
        case "POST" where has("uploads"): .createMultipartUpload
        case "POST" where has("uploadId"): .completeMultipartUpload
        case "DELETE" where has("tagging"): .deleteObjectTagging
        case "DELETE": has("uploadId") ? .abortMultipartUpload : .deleteObject
        default: nil
        }
    }
}

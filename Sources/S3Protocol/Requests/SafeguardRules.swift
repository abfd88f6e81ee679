import IngestAPI

/// Which conditions and checksums a write may have. It honours those, and refuses all others.
enum SafeguardRules {
    /// A final `*` stands for any ending.
    private static let foreign =
        DeclaredField.checksumNames.filter { $0 != "Content-MD5" } + ["Upload-*"]
    private static let conditions = ["if-match", "if-none-match", "if-unmodified-since"]
    private static let sourceConditions = (conditions + ["if-modified-since"]).map {
        "x-amz-copy-source-" + $0
    }
    private static let checksums = ["content-md5"] + ChecksumAlgorithm.allCases.map(\.headerName)
    /// Some clients send it with every request that has no body.
    private static let md5OfNothing = "1B2M2Y8AsgTpgAmY7PhCfg=="

    /// - Parameter isForm: The head has the fields of a form, instead of the headers of its request.
    /// - Throws: `NotImplemented` for a header that the call would ignore.
    static func check(_ head: RequestHead, of operation: S3Operation, isForm: Bool) throws(S3Error)
    {
        guard !operation.isRead else { return }
        let honoured = isForm ? conditions + checksums : Self.honoured(by: operation)
        let announced = head["trailer"]?.fields(separatedBy: ",") ?? []
        let ignored =
            (conditions + sourceConditions + checksums).filter { name in
                guard !honoured.contains(name), let value = head[name], !value.isEmpty else {
                    return false
                }
                return name != "content-md5" || value != md5OfNothing
            }
            + (head.headers.keys.sorted() + announced).filter {
                DeclaredField.matches($0, anyOf: foreign)
            }
        if let name = ignored.first {
            throw S3Error(
                .notImplemented,
                "\(operation.name) cannot check \(name.prefix(80)), so nothing was changed; omit it"
                    + (honoured.contains("content-md5") ? ", or use x-amz-checksum-sha256" : ""))
        }
        if let date = head["if-unmodified-since"], WallTime(httpDate: date) == nil {
            throw S3Error(.invalidArgument, "If-Unmodified-Since is not an HTTP date")
        }
    }

    /// Lists every call, so that a new one does not compile without its declaration.
    private static func honoured(by operation: S3Operation) -> [String] {
        switch operation {
        case .putObject, .completeMultipartUpload: conditions + checksums
        case .copyObject: conditions + sourceConditions
        case .deleteObject, .createMultipartUpload: conditions
        case .uploadPartCopy: sourceConditions
        case .uploadPart, .deleteObjects, .createBucket, .putObjectTagging, .putBucketTagging,
            .putObjectAcl, .putBucketAcl:
            checksums
        case .postObject, .deleteBucket, .deleteObjectTagging, .deleteBucketTagging,
            .abortMultipartUpload, .listBuckets, .headBucket, .getBucketLocation,
            .getBucketVersioning, .listObjects, .listObjectsV2, .listObjectVersions, .headObject,
            .getObject, .getObjectAttributes, .listObjectAnnotations, .getObjectTagging,
            .getBucketTagging, .getObjectAcl, .getBucketAcl, .listParts, .listMultipartUploads:
            []
        }
    }
}

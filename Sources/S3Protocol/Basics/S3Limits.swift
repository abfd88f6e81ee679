/// The limits of requests. They are Amazon's, so that clients plan their transfers correctly.
package enum S3Limits {
    /// Of a key that is written.
    package static let keyByteCount = 1024
    /// Of any other key, because a dataset can have longer paths.
    package static let pathByteCount = 32 << 10
    /// Of a `PutObject` or a part.
    package static let bodyByteCount = 5 << 30
    /// Of every part but the last.
    package static let minimumPartByteCount = 5 << 20
    package static let partNumbers = 1...10_000
    /// Names and values of `x-amz-meta-*` together.
    package static let metadataByteCount = 2048
    /// Values of `Content-Type` and the other stored headers together.
    package static let storedHeaderByteCount = 2048
    /// Entries of a listing, and keys of a `DeleteObjects`.
    package static let pageSize = 1000
    package static let documentByteCount = 4 << 20
    /// Of a POST form without its file's content. Amazon allows 20 KB.
    package static let formByteCount = 64 << 10
    package static let objectTagCount = 10
    package static let bucketTagCount = 50
    /// In UTF-16 code units.
    package static let tagKeyLengths = 1...128
    package static let tagValueLengths = 0...256
    package static let clockSkewSeconds: Int64 = 15 * 60
    package static let presignedSeconds: Int64 = 7 * 86400
}

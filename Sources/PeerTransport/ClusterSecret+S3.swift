extension ClusterSecret {
    /// The key from which the secrets of S3 key pairs are derived (RFC 0026).
    package var s3Key: [UInt8] { derive("ingestd s3 keys 1", byteCount: Self.byteCount) }
}

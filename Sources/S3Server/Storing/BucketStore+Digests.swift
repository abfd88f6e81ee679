import EditService
import Logging
import Multiformats
import NIOCore
import S3Protocol

extension BucketStore {
    /// The metadata in which rclone and s3cmd look for the MD5 of a file whose ETag is not one.
    /// Without it, they compare only sizes.
    func digestHeaders(of object: StoredObject, in view: BucketView) async throws -> [String:
        String]
    {
        guard let file = object.file, object.etag.contains("-"),
            object.byteCount <= FileDigests.fileByteLimit
        else { return [:] }
        let digest: [UInt8]
        do {
            digest = try await digests.md5(of: file.cid) {
                let md5 = MD5()
                if let literal = object.literal {
                    literal.withUnsafeBytes { md5.update($0) }
                } else {
                    try await FileSource(file: file, content: view.content).read(
                        0..<object.byteCount
                    ) {
                        $0.withUnsafeReadableBytes { md5.update($0) }
                    }
                }
                return md5.digest
            }
        } catch  where error.isDamage {
            // The object exists although its content is unavailable.
            maker.log.warning("cannot compute the MD5 of a file", metadata: ["error": "\(error)"])
            return [:]
        }
        let headers = [
            "x-amz-meta-md5chksum": Base64.text(digest),
            "x-amz-meta-s3cmd-attrs": "md5:" + Hexadecimal.text(digest),
        ]
        return headers.filter { object.attributes.headers[$0.key] == nil }
    }
}

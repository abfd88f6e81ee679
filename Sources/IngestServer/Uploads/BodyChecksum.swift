import CLibcrypto
import Foundation
import HTTPTypes
import NIOCore

/// A checksum that a request declares for its body, as it is sent: in `Content-MD5`, or in
/// `Content-Digest` or `Repr-Digest` (RFC 9530).
///
/// `@unchecked Sendable`: only the task that reads the body uses it.
final class BodyChecksum: @unchecked Sendable {
    private static let libcryptoNames = ["md5": "MD5", "sha-256": "SHA256", "sha-512": "SHA512"]

    private let header: String
    private let expected: Data
    private let context = EVP_MD_CTX_new()

    /// One checksum for each of the headers that is present.
    ///
    /// - Throws: If a header cannot be verified, because its sender relies on that.
    static func declared(in headers: HTTPFields) throws -> [BodyChecksum] {
        try ["Content-MD5", "Content-Digest", "Repr-Digest"].compactMap { header in
            guard let value = HTTPField.Name(header).flatMap({ headers[$0] }) else { return nil }
            let isMD5 = header == "Content-MD5"
            for member in (isMD5 ? "md5=:\(value):" : value).split(separator: ",") {
                let words = member.trimmingCharacters(in: .whitespaces).components(
                    separatedBy: "=:")
                guard let name = libcryptoNames[words[0]] else { continue }
                let encoded = member.split(separator: ":").dropFirst().first ?? ""
                guard let checksum = BodyChecksum(header, name, base64: String(encoded)) else {
                    break
                }
                return checksum
            }
            let form = isMD5 ? "an MD5 digest in base64" : "sha-256=:BASE64: or sha-512=:BASE64:"
            throw Problem(.badRequest, "the header \(header) cannot be verified; send \(form)")
        }
    }

    private init?(_ header: String, _ libcryptoName: String, base64: String) {
        self.header = header
        expected = Data(base64Encoded: base64) ?? Data()
        guard let function = EVP_get_digestbyname(libcryptoName),
            EVP_MD_get_size(function) == expected.count,
            EVP_DigestInit_ex(context, function, nil) == 1
        else { return nil }
    }

    deinit { EVP_MD_CTX_free(context) }

    func append(_ piece: ByteBuffer) {
        let status = piece.withUnsafeReadableBytes {
            EVP_DigestUpdate(context, $0.baseAddress, $0.count)
        }
        precondition(status == 1, "libcrypto could not hash")
    }

    /// Call it once, after the whole body.
    func verify() throws {
        var digest = [UInt8](repeating: 0, count: expected.count)
        guard EVP_DigestFinal_ex(context, &digest, nil) == 1, Data(digest) == expected else {
            throw Problem(
                .badRequest,
                "the body does not match its \(header), so nothing was stored; the received bytes "
                    + "have the digest \(Data(digest).base64EncodedString()); check the source, and "
                    + "send it again")
        }
    }
}

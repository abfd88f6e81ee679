import CLibcrypto
import Foundation
import IngestAPI
import Multiformats

/// One digest that a field declares: `Content-Digest` and `Repr-Digest` (RFC 9530), `Digest`
/// (RFC 3230), `Content-MD5` or `X-Checksum-ALGORITHM`.
struct BodyChecksum {
    enum Algorithm: String {
        case md5 = "MD5"
        case sha1 = "SHA1"
        case sha256 = "SHA256"
        case sha512 = "SHA512"

        /// Accepts the spellings of all fields.
        init?(named name: some StringProtocol) {
            let plain = name.uppercased().filter { $0.isLetter || $0.isNumber }
            self.init(rawValue: plain == "SHA" ? "SHA1" : plain)
        }

        fileprivate var byteCount: Int { Int(EVP_MD_get_size(EVP_get_digestbyname(rawValue))) }
    }

    let field: String
    let algorithm: Algorithm
    private let expected: [UInt8]

    /// The digests of a field whose algorithms are known. RFC 9530 lets a recipient skip the others.
    ///
    /// - Throws: If one of them is malformed, or the field is no checksum.
    static func known(in field: DeclaredField) throws(SafeguardError) -> [BodyChecksum] {
        guard DeclaredField.isChecksum(field.name) else { throw unverifiable(field.name) }
        var checksums: [BodyChecksum] = []
        for (name, text) in members(of: field) {
            guard let algorithm = Algorithm(named: name) else { continue }
            guard let checksum = BodyChecksum(field.name, algorithm, encoded: text) else {
                throw unverifiable(field.name)
            }
            checksums.append(checksum)
        }
        return checksums
    }

    /// The algorithm of a trailer, which must be chosen before its value is known.
    static func algorithm(ofTrailer name: String) -> Algorithm? {
        impliedAlgorithm(of: name).map { Algorithm(named: $0) } ?? .sha256
    }

    static func unverifiable(_ field: String) -> SafeguardError {
        SafeguardError(
            description: "\(field.prefix(80)) cannot be verified, so nothing was stored; "
                + "send Content-Digest: sha-256=:BASE64:, or Content-MD5 in base64")
    }

    func compare(with digest: [UInt8]) throws(SafeguardError) {
        guard digest != expected else { return }
        throw SafeguardError(
            description: "the content does not match its \(field), so nothing was stored; the "
                + "received bytes have the digest \(Data(digest).base64EncodedString()); check the "
                + "source, and send it again")
    }

    /// - Parameter text: Hexadecimal, or base64 with optional padding.
    private init?(_ field: String, _ algorithm: Algorithm, encoded text: String) {
        let padding = String(repeating: "=", count: (4 - text.count % 4) % 4)
        let decoded =
            text.count == 2 * algorithm.byteCount
            ? Hexadecimal.bytes(text.lowercased())
            : Data(base64Encoded: text + padding).map { Array($0) }
        guard let decoded, decoded.count == algorithm.byteCount else { return nil }
        self.field = field
        self.algorithm = algorithm
        expected = decoded
    }

    private static func members(of field: DeclaredField) -> [(algorithm: String, digest: String)] {
        if let name = impliedAlgorithm(of: field.name) { return [(name, field.value)] }
        return field.value.split(separator: ",").map { member in
            let name = member.prefix { $0 != "=" }
            let digest = member[name.endIndex...].dropFirst().prefix { $0 != ";" }
            return (String(name), digest.filter { !": \t".contains($0) })
        }
    }

    /// `nil` if the field's value names the algorithms.
    private static func impliedAlgorithm(of name: String) -> String? {
        let (name, prefix) = (name.lowercased(), "x-checksum")
        if name == "content-md5" { return "md5" }
        return name.hasPrefix(prefix) ? String(name.dropFirst(prefix.count)) : nil
    }
}

/// Hashes content with several algorithms, each of them once.
final class ContentDigests {
    private var contexts: [BodyChecksum.Algorithm: OpaquePointer] = [:]

    init(_ algorithms: [BodyChecksum.Algorithm]) {
        for algorithm in Set(algorithms) {
            let context = EVP_MD_CTX_new()
            let status = EVP_DigestInit_ex(context, EVP_get_digestbyname(algorithm.rawValue), nil)
            // Without its context, an algorithm that libcrypto has disabled matches no checksum.
            if status == 1 { contexts[algorithm] = context } else { EVP_MD_CTX_free(context) }
        }
    }

    deinit {
        for context in contexts.values { EVP_MD_CTX_free(context) }
    }

    func computes(_ algorithm: BodyChecksum.Algorithm) -> Bool { contexts[algorithm] != nil }

    func append(_ bytes: UnsafeRawBufferPointer) {
        for context in contexts.values {
            let status = EVP_DigestUpdate(context, bytes.baseAddress, bytes.count)
            precondition(status == 1, "libcrypto could not hash")
        }
    }

    /// Call it once, after the whole content.
    func verify(_ checksums: [BodyChecksum]) throws(SafeguardError) {
        var digests: [BodyChecksum.Algorithm: [UInt8]] = [:]
        for (algorithm, context) in contexts {
            var digest = [UInt8](repeating: 0, count: algorithm.byteCount)
            let status = EVP_DigestFinal_ex(context, &digest, nil)
            precondition(status == 1, "libcrypto could not hash")
            digests[algorithm] = digest
        }
        for checksum in checksums {
            guard let digest = digests[checksum.algorithm] else {
                throw SafeguardError(
                    description: "\(checksum.field) cannot be verified with "
                        + "\(checksum.algorithm.rawValue) here, so nothing was stored; use SHA-256")
            }
            try checksum.compare(with: digest)
        }
    }
}

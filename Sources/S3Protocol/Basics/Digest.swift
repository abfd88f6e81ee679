import CLibcrypto

/// A running SHA-1 or SHA-2.
package final class Digest {
    /// An implementation, looked up once because the lookup costs more than hashing a request.
    /// libcrypto's are immutable and may be shared between threads.
    package struct Function: @unchecked Sendable {
        package static let sha1 = Function("SHA1"), sha256 = Function("SHA2-256")
        static let sha512 = Function("SHA2-512")

        fileprivate let implementation: OpaquePointer?

        /// S3 uses SHA-1 to detect corruption, which is allowed where FIPS mode is the default.
        private init(_ name: String) { implementation = EVP_MD_fetch(nil, name, "-fips") }

        package func hash(_ bytes: some Sequence<UInt8>) -> [UInt8] {
            let digest = Digest(self)
            Array(bytes).withUnsafeBytes(digest.update)
            return digest.finish()
        }
    }

    private let context = EVP_MD_CTX_new()

    package init(_ function: Function) {
        let result = EVP_DigestInit_ex2(context, function.implementation, nil)
        precondition(result == 1, "libcrypto lacks SHA-1 or SHA-2")
    }

    deinit { EVP_MD_CTX_free(context) }

    package func update(_ bytes: UnsafeRawBufferPointer) {
        let result = EVP_DigestUpdate(context, bytes.baseAddress, bytes.count)
        precondition(result == 1, "libcrypto could not hash")
    }

    /// Returns the digest and starts a new message.
    package func finish() -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: Int(EVP_MAX_MD_SIZE))
        var count: UInt32 = 0
        let result = EVP_DigestFinal_ex(context, &digest, &count)
        precondition(
            result == 1 && EVP_DigestInit_ex2(context, nil, nil) == 1, "libcrypto could not hash")
        return Array(digest.prefix(Int(count)))
    }

    /// HMAC (RFC 2104), for a function with blocks of 64 bytes.
    static func authenticate(
        _ message: some Sequence<UInt8>, key: [UInt8], with function: Function = .sha256
    ) -> [UInt8] {
        let short = key.count > 64 ? function.hash(key) : key
        let padded = short + [UInt8](repeating: 0, count: 64 - short.count)
        let inner = function.hash(padded.map { $0 ^ 0x36 } + message)
        return function.hash(padded.map { $0 ^ 0x5C } + inner)
    }
}

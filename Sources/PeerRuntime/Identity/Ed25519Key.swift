import CLibcrypto

/// An Ed25519 private key (RFC 8032). libcrypto's keys may be shared between threads for signing.
final class Ed25519Key: @unchecked Sendable {
    let seed: [UInt8]
    let publicKey: [UInt8]
    private let key: OpaquePointer?

    /// - Parameter seed: Any 32 bytes.
    init(seed: [UInt8]) {
        let key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nil, seed, seed.count)
        var publicKey = [UInt8](repeating: 0, count: 32)
        var count = publicKey.count
        let isValid = key != nil && EVP_PKEY_get_raw_public_key(key, &publicKey, &count) == 1
        precondition(isValid, "libcrypto lacks Ed25519")
        (self.seed, self.publicKey, self.key) = (seed, publicKey, key)
    }

    deinit { EVP_PKEY_free(key) }

    func signature(for message: [UInt8]) -> [UInt8] {
        let context = EVP_MD_CTX_new()
        defer { EVP_MD_CTX_free(context) }
        var signature = [UInt8](repeating: 0, count: 64)
        var count = signature.count
        let isSigned =
            context != nil && EVP_DigestSignInit(context, nil, nil, nil, key) == 1
            && EVP_DigestSign(context, &signature, &count, message, message.count) == 1
        // With a valid key, these calls fail only when memory is exhausted.
        precondition(isSigned, "libcrypto could not sign")
        return signature
    }
}

import CLibcrypto

/// A private key on the curve P-256.
final class CertificateKey {
    let pointer: OpaquePointer

    /// Generates a key.
    init() throws(LibcryptoError) {
        let context = EVP_PKEY_CTX_new_from_name(nil, "EC", nil)
        defer { EVP_PKEY_CTX_free(context) }
        var key: OpaquePointer?
        try Libcrypto.check(EVP_PKEY_keygen_init(context), "generate a key")
        try Libcrypto.check(EVP_PKEY_CTX_set_group_name(context, "P-256"), "select P-256")
        try Libcrypto.check(EVP_PKEY_generate(context, &key), "generate a key")
        pointer = try Libcrypto.require(key, "generate a key")
    }

    /// - Parameter scalar: 32 bytes, big-endian.
    /// - Returns: `nil` if the scalar is not below the order of the curve, or is zero.
    init?(scalar: [UInt8]) throws(LibcryptoError) {
        guard scalar.lexicographicallyPrecedes(Self.order), scalar.contains(where: { $0 != 0 })
        else { return nil }
        // An ECPrivateKey (RFC 5915) that names the curve. libcrypto computes the public key.
        let head: [UInt8] = [0x30, 0x31, 0x02, 0x01, 0x01, 0x04, 0x20]
        let curve: [UInt8] = [0xa0, 0x0a, 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7]
        pointer = try Libcrypto.decode(head + scalar + curve) {
            d2i_PrivateKey(EVP_PKEY_EC, nil, $0, $1)
        }
    }

    init(pem: String) throws(LibcryptoError) {
        pointer = try Libcrypto.decode(pem: pem) { PEM_read_bio_PrivateKey($0, nil, nil, nil) }
    }

    deinit { EVP_PKEY_free(pointer) }

    /// SubjectPublicKeyInfo in DER.
    var keyInfo: [UInt8] {
        get throws(LibcryptoError) { try Libcrypto.der { i2d_PUBKEY(pointer, $0) } }
    }

    /// The private key in PKCS #8.
    var pem: String {
        get throws(LibcryptoError) {
            try Libcrypto.pem { PEM_write_bio_PrivateKey($0, pointer, nil, nil, 0, nil, nil) }
        }
    }

    /// SEC 2, section 2.4.2.
    private static let order: [UInt8] = [
        0xff, 0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x00, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
        0xff, 0xbc, 0xe6, 0xfa, 0xad, 0xa7, 0x17, 0x9e, 0x84, 0xf3, 0xb9, 0xca, 0xc2, 0xfc, 0x63,
        0x25, 0x51,
    ]
}

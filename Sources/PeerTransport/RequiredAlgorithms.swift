import CLibcrypto

/// The system's OpenSSL settings can disable algorithms that the daemon cannot work without.
package struct MissingAlgorithms: Error, CustomStringConvertible {
    private let names: [String]
    private let settingsFile: String

    /// Call it once, before any key is loaded or derived.
    package static func check() throws(MissingAlgorithms) {
        func isOffered(_ object: OpaquePointer?, free: (OpaquePointer?) -> Void) -> Bool {
            defer { free(object) }
            return object != nil
        }
        let offered = [
            ("SHA-1", isOffered(EVP_MD_fetch(nil, "SHA1", "-fips"), free: EVP_MD_free)),
            ("SHA-256", isOffered(EVP_MD_fetch(nil, "SHA2-256", nil), free: EVP_MD_free)),
            ("SHA-512", isOffered(EVP_MD_fetch(nil, "SHA2-512", nil), free: EVP_MD_free)),
            ("HKDF", isOffered(EVP_KDF_fetch(nil, "HKDF", nil), free: EVP_KDF_free)),
            (
                "Ed25519",
                isOffered(EVP_SIGNATURE_fetch(nil, "ED25519", nil), free: EVP_SIGNATURE_free)
            ),
            ("ECDSA", isOffered(EVP_SIGNATURE_fetch(nil, "ECDSA", nil), free: EVP_SIGNATURE_free)),
        ]
        ERR_clear_error()
        let missing = offered.filter { !$0.1 }.map(\.0)
        if missing.isEmpty { return }
        let path = CONF_get1_default_config_file()
        defer { CRYPTO_free(path, nil, 0) }
        throw MissingAlgorithms(
            names: missing, settingsFile: path.map { String(cString: $0) } ?? "openssl.cnf")
    }

    package var description: String {
        "the system's libcrypto does not offer \(names.joined(separator: ", ")); activate OpenSSL's "
            + "default provider and check default_properties in \(settingsFile), or set "
            + "OPENSSL_CONF=/dev/null for ingestd"
    }
}

import CLibcrypto
import Glibc

/// An X.509 certificate that is being built or has been parsed.
final class Certificate {
    private let pointer: OpaquePointer

    init(der: [UInt8]) throws(LibcryptoError) {
        pointer = try Libcrypto.decode(der) { d2i_X509(nil, $0, $1) }
    }

    /// Starts a certificate with a random serial number. Add its extensions, and then sign it.
    ///
    /// - Parameter validity: In seconds since 1970.
    init(commonName: String, key: CertificateKey, validity: ClosedRange<Int>) throws {
        pointer = try Libcrypto.require(X509_new(), "allocate a certificate")
        // Issuers are matched by the bytes of their name, so its string type must never change.
        let isFilled =
            X509_set_version(pointer, Int(X509_VERSION_3)) == 1
            && ASN1_INTEGER_set_uint64(X509_get_serialNumber(pointer), .random(in: 1 ... .max)) == 1
            && X509_NAME_add_entry_by_NID(
                X509_get_subject_name(pointer), NID_commonName, V_ASN1_UTF8STRING, commonName, -1,
                -1, 0) == 1
            && ASN1_TIME_set(X509_getm_notBefore(pointer), validity.lowerBound) != nil
            && ASN1_TIME_set(X509_getm_notAfter(pointer), validity.upperBound) != nil
            && X509_set_pubkey(pointer, key.pointer) == 1
        try Libcrypto.check(isFilled ? 1 : 0, "create a certificate")
    }

    deinit { X509_free(pointer) }

    // MARK: - Building

    /// - Parameter value: A constant in the syntax of x509v3_config(5), never a user's text.
    func addExtension(_ name: String, _ value: String, issuer: Certificate) throws {
        var context = X509V3_CTX()
        X509V3_set_ctx(&context, issuer.pointer, pointer, nil, nil, 0)
        try add(X509V3_EXT_nconf(nil, &context, name, value))
    }

    /// Adds an extension that is not critical.
    func addExtension(oid: String, der: [UInt8]) throws {
        let (object, value) = (OBJ_txt2obj(oid, 1), ASN1_OCTET_STRING_new())
        defer { ASN1_OBJECT_free(object) }
        defer { ASN1_OCTET_STRING_free(value) }
        let string = try Libcrypto.require(value, "allocate a string")
        try Libcrypto.check(ASN1_OCTET_STRING_set(string, der, Int32(der.count)), "copy a string")
        try add(X509_EXTENSION_create_by_OBJ(nil, object, 0, string))
    }

    /// - Parameter hosts: IP addresses and DNS names.
    func addAlternativeNames(_ hosts: [String]) throws {
        let names = try Libcrypto.require(GENERAL_NAMES_new(), "allocate a list")
        defer { GENERAL_NAMES_free(names) }
        for host in hosts {
            var octets = [UInt8](repeating: 0, count: 16)
            let isAddress = [AF_INET, AF_INET6].contains { inet_pton($0, host, &octets) == 1 }
            let name = try Libcrypto.require(
                a2i_GENERAL_NAME(nil, nil, nil, isAddress ? GEN_IPADD : GEN_DNS, host, 0),
                "encode the host name '\(host)'")
            try Libcrypto.check(OPENSSL_sk_push(names, name), "extend a list")
        }
        try add(X509V3_EXT_i2d(NID_subject_alt_name, 0, UnsafeMutableRawPointer(names)))
    }

    func sign(as issuer: Certificate, with key: CertificateKey) throws {
        let name = X509_get_subject_name(issuer.pointer)
        try Libcrypto.check(X509_set_issuer_name(pointer, name), "name the issuer")
        try Libcrypto.check(X509_sign(pointer, key.pointer, EVP_sha256()), "sign a certificate")
    }

    private func add(_ created: OpaquePointer?) throws {
        let item = try Libcrypto.require(created, "create a certificate extension")
        defer { X509_EXTENSION_free(item) }
        try Libcrypto.check(X509_add_ext(pointer, item, -1), "add a certificate extension")
    }

    // MARK: - Reading

    var pem: String {
        get throws(LibcryptoError) { try Libcrypto.pem { PEM_write_bio_X509($0, pointer) } }
    }

    /// The subject's name in DER.
    var subject: [UInt8] {
        get throws(LibcryptoError) {
            try Libcrypto.der { i2d_X509_NAME(X509_get_subject_name(pointer), $0) }
        }
    }

    /// SubjectPublicKeyInfo in DER.
    var keyInfo: [UInt8] {
        get throws(LibcryptoError) {
            try Libcrypto.der { i2d_X509_PUBKEY(X509_get_X509_PUBKEY(pointer), $0) }
        }
    }

    /// The DER inside the first extension with this identifier.
    func extensionValue(oid: String) -> [UInt8]? {
        let object = OBJ_txt2obj(oid, 1)
        defer { ASN1_OBJECT_free(object) }
        let position = X509_get_ext_by_OBJ(pointer, object, -1)
        guard position >= 0, let value = X509_EXTENSION_get_data(X509_get_ext(pointer, position))
        else { return nil }
        return Libcrypto.bytes(of: value)
    }
}

import CLibcrypto
import Glibc

/// An X.509 certificate that is being built or has been parsed.
final class Certificate {
    private let pointer: OpaquePointer

    init(der: [UInt8]) throws(LibcryptoError) {
        pointer = try Libcrypto.decode(der) { d2i_X509(nil, $0, $1) }
    }

    init(pem: String) throws(LibcryptoError) {
        pointer = try Libcrypto.decode(pem: pem) { PEM_read_bio_X509($0, nil, nil, nil) }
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

    /// The common name of its issuer.
    var issuerName: String? {
        let name = X509_get_issuer_name(pointer)
        let position = X509_NAME_get_index_by_NID(name, NID_commonName, -1)
        guard position >= 0,
            let text = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, position))
        else { return nil }
        return String(decoding: Libcrypto.bytes(of: text), as: UTF8.self)
    }

    /// In seconds since 1970.
    var validity: (start: Int, end: Int) {
        func seconds(_ time: UnsafePointer<ASN1_TIME>?) -> Int {
            var parts = tm()
            return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0
        }
        return (seconds(X509_get0_notBefore(pointer)), seconds(X509_get0_notAfter(pointer)))
    }

    /// Its IP addresses and DNS names.
    var alternativeNames: [String] {
        guard let names = OpaquePointer(X509_get_ext_d2i(pointer, NID_subject_alt_name, nil, nil))
        else { return [] }
        defer { GENERAL_NAMES_free(names) }
        return (0..<OPENSSL_sk_num(names)).compactMap { position in
            let name = OPENSSL_sk_value(names, position).assumingMemoryBound(to: GENERAL_NAME.self)
            switch name.pointee.type {
            case GEN_DNS:
                return String(decoding: Libcrypto.bytes(of: name.pointee.d.dNSName), as: UTF8.self)
            case GEN_IPADD:
                let octets = Libcrypto.bytes(of: name.pointee.d.iPAddress)
                guard [4, 16].contains(octets.count) else { return nil }
                var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
                inet_ntop(
                    octets.count == 4 ? AF_INET : AF_INET6, octets, &text, socklen_t(text.count))
                return String(decoding: text.prefix { $0 != 0 }.map(UInt8.init), as: UTF8.self)
            default: return nil
            }
        }
    }

    func isSigned(by issuer: Certificate) -> Bool {
        defer { ERR_clear_error() }
        return X509_verify(pointer, X509_get0_pubkey(issuer.pointer)) == 1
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

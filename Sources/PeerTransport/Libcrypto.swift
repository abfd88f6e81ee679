import CLibcrypto

/// A libcrypto call that failed, with the library's reason.
struct LibcryptoError: Error, CustomStringConvertible {
    let description: String
}

/// Adapts libcrypto's conventions for errors and output buffers.
enum Libcrypto {
    /// Throws unless the call has returned a positive status.
    static func check(_ status: Int32, _ action: String) throws(LibcryptoError) {
        if status <= 0 { throw lastError(action) }
    }

    /// Throws unless the call has returned an object.
    static func require<Object>(_ object: Object?, _ action: String) throws(LibcryptoError)
        -> Object
    {
        guard let object else { throw lastError(action) }
        return object
    }

    /// Calls an `i2d` function, which allocates its output.
    static func der(
        _ encode: (UnsafeMutablePointer<UnsafeMutablePointer<UInt8>?>) -> Int32
    ) throws(LibcryptoError) -> [UInt8] {
        var output: UnsafeMutablePointer<UInt8>?
        let count = encode(&output)
        defer { CRYPTO_free(output, nil, 0) }
        try check(count, "encode DER")
        return Array(UnsafeBufferPointer(start: output, count: Int(count)))
    }

    /// Calls a `d2i` function. The caller frees the object.
    static func decode<Object>(
        _ der: [UInt8], _ decode: (UnsafeMutablePointer<UnsafePointer<UInt8>?>, Int) -> Object?
    ) throws(LibcryptoError) -> Object {
        let object = der.withUnsafeBufferPointer { bytes in
            var position = bytes.baseAddress
            return bytes.isEmpty ? nil : decode(&position, bytes.count)
        }
        return try require(object, "decode DER")
    }

    /// Calls a `PEM_read_bio` function. The caller frees the object.
    static func decode<Object>(pem: String, _ decode: (OpaquePointer) -> Object?)
        throws(LibcryptoError) -> Object
    {
        let input = try require(BIO_new(BIO_s_mem()), "allocate a buffer")
        defer { BIO_free(input) }
        try check(BIO_write(input, pem + "\n", Int32(clamping: pem.utf8.count + 1)), "decode PEM")
        return try require(decode(input), "decode PEM")
    }

    /// Calls a `PEM_write_bio` function. The text has no final line feed.
    static func pem(_ encode: (OpaquePointer) -> Int32) throws(LibcryptoError) -> String {
        let output = try require(BIO_new(BIO_s_mem()), "allocate a buffer")
        defer { BIO_free(output) }
        try check(encode(output), "encode PEM")
        var text = [UInt8](repeating: 0, count: BIO_ctrl_pending(output))
        try check(BIO_read(output, &text, Int32(text.count)), "encode PEM")
        return String(decoding: text.dropLast(), as: UTF8.self)
    }

    static func bytes(of string: UnsafePointer<ASN1_STRING>) -> [UInt8] {
        let count = Int(ASN1_STRING_length(string))
        return Array(UnsafeBufferPointer(start: ASN1_STRING_get0_data(string), count: count))
    }

    /// HKDF-SHA256 without salt (RFC 5869).
    static func deriveKey(from secret: [UInt8], info: [UInt8], byteCount: Int) -> [UInt8] {
        let context = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nil)
        defer { EVP_PKEY_CTX_free(context) }
        var key = [UInt8](repeating: 0, count: byteCount)
        var count = byteCount
        let isDerived =
            EVP_PKEY_derive_init(context) == 1
            && EVP_PKEY_CTX_set_hkdf_md(context, EVP_sha256()) == 1
            && EVP_PKEY_CTX_set1_hkdf_key(context, secret, Int32(secret.count)) == 1
            && EVP_PKEY_CTX_add1_hkdf_info(context, info, Int32(info.count)) == 1
            && EVP_PKEY_derive(context, &key, &count) == 1
        precondition(isDerived, "libcrypto lacks HKDF")
        return key
    }

    /// Also empties the thread's queue of errors.
    private static func lastError(_ action: String) -> LibcryptoError {
        let reason = ERR_reason_error_string(ERR_peek_error()).map { ": " + String(cString: $0) }
        ERR_clear_error()
        return LibcryptoError(description: "libcrypto could not \(action)\(reason ?? "")")
    }
}

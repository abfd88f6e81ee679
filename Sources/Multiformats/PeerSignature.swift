import CLibcrypto

/// What a signature is for. It is signed along, so that one kind of message never passes as another.
package enum SignaturePurpose: String, Sendable {
    /// A shard of an upload is durable on a peer.
    case receipt = "ingestd receipt 1"
    /// A whole root is where the message says.
    case rootReceipt = "ingestd root receipt 1"

    /// The bytes that are signed.
    package func signed(_ message: [UInt8]) -> [UInt8] { Array(rawValue.utf8) + [0] + message }
}

extension PeerID {
    /// Whether this peer signed `message` for this purpose, with Ed25519 (RFC 8032).
    package func signed(
        _ message: [UInt8], for purpose: SignaturePurpose, signature: [UInt8]
    ) -> Bool {
        signed(bytes: purpose.signed(message), signature: signature)
    }

    /// Whether this peer signed exactly these bytes, whose protocol has its own prefix.
    package func signed(bytes: [UInt8], signature: [UInt8]) -> Bool {
        // A failure leaves its reason in the thread's queue, where a later call would find it.
        defer { ERR_clear_error() }
        // A public key that is not a point of the curve signs nothing.
        guard signature.count == 64,
            let key = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nil, publicKey, 32)
        else { return false }
        defer { EVP_PKEY_free(key) }
        guard let context = EVP_MD_CTX_new() else { return false }
        defer { EVP_MD_CTX_free(context) }
        return EVP_DigestVerifyInit(context, nil, nil, nil, key) == 1
            && EVP_DigestVerify(context, signature, signature.count, bytes, bytes.count) == 1
    }
}

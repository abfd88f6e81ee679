import Multiformats

/// Padded base64 (RFC 4648, section 4).
package enum Base64 {
    package static func text(_ bytes: [UInt8]) -> String {
        String(bytes.withUnsafeBytes { Multibase.base64Pad.encode($0) }.dropFirst())
    }

    package static func bytes(_ text: String) -> [UInt8]? {
        // Callers name the field that is invalid; the position does not help.
        text.isEmpty ? [] : try? Multibase.decode("M" + text)
    }
}

/// A path that need not be UTF-8.
///
/// The argument parser takes only strings. In an argument that is not UTF-8, each non-ASCII byte
/// therefore travels as a NUL and two hexadecimal digits. No real argument contains a NUL.
package struct RawPath: Equatable, Sendable, CustomStringConvertible {
    package let bytes: [UInt8]

    package init(bytes: some Sequence<UInt8>) { self.bytes = Array(bytes) }

    package init(argument: String) {
        let parts = Array(argument.utf8).split(separator: 0, omittingEmptySubsequences: false)
        var bytes = Array(parts[0])
        for part in parts.dropFirst() {
            let digits = String(decoding: part.prefix(2), as: UTF8.self)
            if let byte = UInt8(digits, radix: 16) { bytes.append(byte) }
            bytes.append(contentsOf: part.dropFirst(2))
        }
        self.bytes = bytes
    }

    package init(cString: UnsafePointer<CChar>) {
        var bytes: [UInt8] = []
        while cString[bytes.count] != 0 { bytes.append(UInt8(bitPattern: cString[bytes.count])) }
        self.bytes = bytes
    }

    /// The lossless string form that `init(argument:)` reads.
    package var encoded: String {
        if let text = String(validating: bytes, as: UTF8.self) { return text }
        return bytes.map { (byte: UInt8) -> String in
            byte < 0x80 ? String(Unicode.Scalar(byte)) : "\0\(String(byte, radix: 16))"
        }.joined()
    }

    package var cString: [CChar] { bytes.map { CChar(bitPattern: $0) } + [0] }

    package var description: String { encoded.replacing("\0", with: "\\x") }

    /// Whether this is `-`, which means standard input or output.
    package var isStandardStream: Bool { bytes == [UInt8(ascii: "-")] }

}

/// Makes untrusted text safe to show on a terminal.
///
/// Control characters become `\u001b`, which keeps JSON valid, and invalid UTF-8 becomes `\xe9`.
package enum TerminalText {
    /// - Parameter kept: Control characters to leave unchanged, such as `"\n"`.
    package static func escaped(_ text: String, keeping kept: Set<Unicode.Scalar> = []) -> String {
        String(decoding: escaped(Array(text.utf8), keeping: kept), as: UTF8.self)
    }

    package static func escaped(
        _ bytes: [UInt8], keeping kept: Set<Unicode.Scalar> = []
    ) -> [UInt8] {
        if bytes.allSatisfy({ $0 >= 0x20 && $0 < 0x7F }) { return bytes }
        var result: [UInt8] = []
        var rest = bytes[...]
        while let first = rest.first {
            guard let scalar = firstScalar(of: rest) else {
                result.append(contentsOf: "\\x\(String(first, radix: 16))".utf8)
                rest.removeFirst()
                continue
            }
            if isControl(scalar), !kept.contains(scalar) {
                let digits = "000\(String(scalar.value, radix: 16))".suffix(4)
                result.append(contentsOf: "\\u\(digits)".utf8)
            } else {
                result.append(contentsOf: scalar.utf8)
            }
            rest.removeFirst(scalar.utf8.count)
        }
        return result
    }

    private static func firstScalar(of bytes: ArraySlice<UInt8>) -> Unicode.Scalar? {
        var decoder = UTF8()
        var iterator = bytes.makeIterator()
        guard case .scalarValue(let scalar) = decoder.decode(&iterator) else { return nil }
        return scalar
    }

    /// C0, DEL, C1, line separators, and the bidirectional controls that reorder a line.
    private static func isControl(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case 0..<0x20, 0x7F...0x9F, 0x2028...0x202E, 0x2066...0x2069: true
        default: false
        }
    }
}

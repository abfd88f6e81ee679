import Glibc

/// Converts text in a character encoding that iconv(3) knows to UTF-8.
package final class CodePage {
    package let name: String
    private let converter: iconv_t

    package init(_ name: String) throws(CodecError) {
        // A suffix such as //IGNORE would drop characters.
        let isName = name.allSatisfy { $0.isLetter || $0.isNumber || "-_".contains($0) }
        guard isName, !name.isEmpty, let converter = iconv_open("UTF-8", name),
            Int(bitPattern: converter) != -1
        else {
            throw CodecError(
                description: "the name encoding is unknown; use one that `iconv -l` lists, such as "
                    + "cp932, gbk, big5 or cp866")
        }
        (self.name, self.converter) = (name, converter)
    }

    deinit { iconv_close(converter) }

    /// - Returns: `nil` if the bytes are not valid in this encoding.
    package func decode(_ bytes: [UInt8]) -> [UInt8]? {
        var input = bytes.map(CChar.init(bitPattern:))
        var output = [CChar](repeating: 0, count: 8 * bytes.count + 16)
        var (unread, room) = (input.count, output.count)
        iconv(converter, nil, nil, nil, nil)
        let isValid = input.withUnsafeMutableBufferPointer { source in
            output.withUnsafeMutableBufferPointer { target in
                var (from, to) = (source.baseAddress, target.baseAddress)
                // The second call writes a character that waits for a combining one.
                return iconv(converter, &from, &unread, &to, &room) != -1
                    && iconv(converter, nil, nil, &to, &room) != -1
            }
        }
        return isValid ? output.dropLast(room).map(UInt8.init(bitPattern:)) : nil
    }
}

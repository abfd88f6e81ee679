import SystemCodecs

/// Decodes the names of zip entries that are not marked as UTF-8.
package struct ZipNames {
    package static let guessWarning =
        "the zip does not say how its names are encoded, so they were read as code page 437; if they "
        + "are garbled, repeat with --name-encoding, such as cp932, gbk, big5 or cp866"

    private static let (slash, backslash) = (UInt8(ascii: "/"), UInt8(ascii: "\\"))

    private let codePage: CodePage?
    private let didGuess: () -> Void

    package init() { (codePage, didGuess) = (nil, {}) }

    /// - Parameter didGuess: Called for each name that needs an encoding, if none is given.
    package init(encoding: String?, didGuess: @escaping () -> Void = {}) throws(CodecError) {
        codePage = if let encoding { try CodePage(encoding) } else { nil }
        self.didGuess = didGuess
    }

    /// The name in UTF-8 if its encoding is known, with slashes as separators.
    func decode(_ stored: [UInt8], isUTF8: Bool, isFromWindows: Bool) throws(UnpackError) -> [UInt8]
    {
        var name = stored
        let separates = isFromWindows && !stored.contains(Self.slash)
        if let codePage, !isUTF8, stored.contains(where: { $0 >= 0x80 }) {
            guard let decoded = codePage.decode(stored) else {
                throw .invalidMember(
                    name: stored, reason: "its name is not \(codePage.name); check --name-encoding")
            }
            name = decoded
        } else if isFromWindows, !isUTF8, String(validating: stored, as: UTF8.self) == nil {
            didGuess()
            // In a double-byte encoding, a backslash can be the second half of a character.
            let separated = zip([0] + stored, stored).map { previous, byte in
                separates && byte == Self.backslash && previous < 0x80 ? Self.slash : byte
            }
            do {
                if let decoded = try CodePage("cp437").decode(separated) { return decoded }
            } catch {
                throw .invalidMember(
                    name: stored, reason: "this system's iconv lacks code page 437")
            }
        }
        return separates ? name.map { $0 == Self.backslash ? Self.slash : $0 } : name
    }
}

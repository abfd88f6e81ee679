import IngestAPI

/// The percent-encoding of Signature Version 4, which listings use too.
package enum URIText {
    /// Leaves `A-Z a-z 0-9 - _ . ~`, and optionally `/`. A space becomes `%20`.
    package static func encode(_ bytes: some Sequence<UInt8>, keepingSlashes: Bool) -> String {
        var output: [UInt8] = []
        for byte in bytes {
            switch byte {
            case UInt8(ascii: "/") where keepingSlashes: output.append(byte)
            case UInt8(ascii: " "): output += "%20".utf8
            default: PercentCoding.appendQueryEscaped(CollectionOfOne(byte), to: &output)
            }
        }
        return String(decoding: output, as: UTF8.self)
    }

    static func decode(_ text: some Collection<UInt8>, plusIsSpace: Bool) throws(S3Error) -> [UInt8]
    {
        guard let bytes = PercentCoding.decode(text, plusIsSpace: plusIsSpace) else {
            throw S3Error(
                .invalidURI, "a '%' is not followed by two hexadecimal digits; write it as %25")
        }
        return bytes
    }
}

extension Collection<UInt8> {
    /// The bytes as text, with U+FFFD for invalid UTF-8.
    package var lossyText: String { String(decoding: self, as: UTF8.self) }
}

extension StringProtocol {
    /// The parts between separators, without surrounding blanks. Empty parts are omitted.
    func fields(separatedBy separator: Unicode.Scalar) -> [String] {
        utf8.split(separator: UInt8(ascii: separator)).map { Array($0).trimmed.lossyText }
            .filter { !$0.isEmpty }
    }

    /// The text before and after the first separator.
    func halves(at separator: Unicode.Scalar) -> (String, String)? {
        let bytes = Array(utf8)
        return bytes.firstIndex(of: UInt8(ascii: separator)).map {
            (bytes[..<$0].lossyText, bytes[($0 + 1)...].lossyText)
        }
    }

    /// `nil` unless the text has only decimal digits and fits.
    var naturalNumber: Int? { utf8.allSatisfy { $0 &- 48 < 10 } ? Int(self) : nil }
}

extension BidirectionalCollection<UInt8> {
    var trimmed: SubSequence {
        var rest = drop(while: \.isBlank)
        while rest.last?.isBlank == true { rest = rest.dropLast() }
        return rest
    }
}

extension UInt8 {
    var isBlank: Bool { self == 32 || self == 9 || self == 10 || self == 13 }
}

/// An element of a request's document. Attributes are dropped, and document types are refused.
package struct XMLTree: Equatable, Sendable {
    /// Without a namespace prefix.
    package let name: String
    /// The text directly inside the element, with references resolved.
    package var content: [UInt8] = []
    package var children: [XMLTree] = []

    fileprivate init(name: String) { self.name = name }

    package init(parsing bytes: [UInt8], root: String) throws(S3Error) {
        var parser = XMLTreeParser(rest: bytes[...])
        self = try parser.document()
        guard name == root else { throw S3Error(.malformedXML, "the root element must be \(root)") }
    }

    package func children(named name: String) -> [XMLTree] { children.filter { $0.name == name } }

    /// The text of the first child with that name, without surrounding white space.
    package subscript(name: String) -> String? {
        children.first { $0.name == name }?.content.trimmed.lossyText
    }
}

private struct XMLTreeParser {
    private static let depthLimit = 8
    /// 10,000 parts with a number, an ETag and all checksums.
    private static let elementLimit = 100_000

    var rest: ArraySlice<UInt8>
    var elementCount = 0

    mutating func document() throws(S3Error) -> XMLTree {
        _ = take("\u{FEFF}")
        try skipMiscellany()
        guard take("<") else { throw malformed("an element is expected") }
        let root = try element(depth: 1)
        try skipMiscellany()
        guard rest.isEmpty else { throw malformed("text follows the root element") }
        return root
    }

    /// Reads from behind the opening `<`.
    private mutating func element(depth: Int) throws(S3Error) -> XMLTree {
        elementCount += 1
        guard depth <= Self.depthLimit, elementCount <= Self.elementLimit else {
            throw malformed("there are too many elements")
        }
        let tag = try name()
        var element = XMLTree(name: tag.split(separator: UInt8(ascii: ":")).last?.lossyText ?? "")
        try skipAttributes()
        if take("/>") { return element }
        guard take(">") else { throw malformed("a tag is not closed") }
        while !take("</") {
            if take("<![CDATA[") {
                element.content += try text(before: "]]>")
            } else if try skipCommentOrInstruction() {
                continue
            } else if take("<") {
                element.children.append(try self.element(depth: depth + 1))
            } else if take("&") {
                element.content += try reference()
            } else {
                guard !rest.isEmpty else { throw malformed("the document is truncated") }
                element.content += take { $0 != UInt8(ascii: "<") && $0 != UInt8(ascii: "&") }
            }
        }
        guard try name() == tag, try text(before: ">").allSatisfy(\.isBlank) else {
            throw malformed("a closing tag does not match")
        }
        return element
    }

    private mutating func name() throws(S3Error) -> ArraySlice<UInt8> {
        let name = take { ($0 | 32) &- 97 < 26 || (45...58).contains($0) && $0 != 47 || $0 == 95 }
        guard !name.isEmpty else { throw malformed("a name is expected") }
        return name
    }

    private mutating func skipAttributes() throws(S3Error) {
        while !take(while: \.isBlank).isEmpty, !rest.starts(with: ">".utf8),
            !rest.starts(with: "/".utf8)
        {
            _ = try name()
            guard try text(before: "=").allSatisfy(\.isBlank) else {
                throw malformed("'=' is expected")
            }
            _ = take(while: \.isBlank)
            guard let quote = ["\"", "'"].first(where: { take($0) }) else {
                throw malformed("an attribute has no quotes")
            }
            _ = try text(before: quote)
        }
    }

    private mutating func reference() throws(S3Error) -> [UInt8] {
        let name = try text(before: ";").lossyText
        if let known = ["lt": "<", "gt": ">", "amp": "&", "quot": "\"", "apos": "'"][name] {
            return Array(known.utf8)
        }
        let number =
            name.hasPrefix("#x")
            ? UInt32(name.dropFirst(2), radix: 16)
            : name.hasPrefix("#") ? UInt32(name.dropFirst()) : nil
        guard let scalar = number.flatMap(Unicode.Scalar.init) else {
            throw malformed("a reference is unknown")
        }
        return Array(String(scalar).utf8)
    }

    private mutating func skipMiscellany() throws(S3Error) {
        repeat { _ = take(while: \.isBlank) } while try skipCommentOrInstruction()
    }

    private mutating func skipCommentOrInstruction() throws(S3Error) -> Bool {
        guard let end = take("<!--") ? "-->" : take("<?") ? "?>" : nil else { return false }
        _ = try text(before: end)
        return true
    }

    /// Also consumes `end`.
    private mutating func text(before end: String) throws(S3Error) -> ArraySlice<UInt8> {
        let start = rest
        while !take(end) {
            guard rest.popFirst() != nil else { throw malformed("'\(end)' is missing") }
        }
        return start[..<(rest.startIndex - end.utf8.count)]
    }

    private mutating func take(_ text: String) -> Bool {
        guard rest.starts(with: text.utf8) else { return false }
        rest = rest.dropFirst(text.utf8.count)
        return true
    }

    private mutating func take(while belongs: (UInt8) -> Bool) -> ArraySlice<UInt8> {
        let taken = rest.prefix(while: belongs)
        rest = rest.dropFirst(taken.count)
        return taken
    }

    private func malformed(_ reason: String) -> S3Error {
        S3Error(.malformedXML, "the XML is invalid at byte \(rest.startIndex): \(reason)")
    }
}

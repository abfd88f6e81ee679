import IngestAPI

/// The tags of an object or a bucket.
package struct TagSet: Equatable, Sendable {
    package struct Tag: Equatable, Sendable {
        package let key: String
        package let value: String
    }

    /// Ascending by the bytes of their keys.
    package private(set) var tags: [Tag] = []

    package init() {}

    /// Reads `KEY=VALUE&…`, which is the form of `x-amz-tagging` and of `stored`.
    package init(query: String, limit: Int) throws(S3Error) {
        let pairs = try query.utf8.split(separator: UInt8(ascii: "&")).map { pair throws(S3Error) in
            let key = pair.prefix { $0 != UInt8(ascii: "=") }
            guard let name = PercentCoding.decode(key, plusIsSpace: true),
                let value = PercentCoding.decode(pair.dropFirst(key.count + 1), plusIsSpace: true)
            else { throw S3Error(.invalidTag, "tags must be KEY=VALUE&..., percent-encoded") }
            return (name, value)
        }
        try self.init(pairs, limit: limit)
    }

    /// Reads a `Tagging` document.
    package init(document: [UInt8], limit: Int) throws(S3Error) {
        let sets = try XMLTree(parsing: document, root: "Tagging").children(named: "TagSet")
        guard sets.count == 1 else { throw S3Error(.malformedXML, "Tagging needs one TagSet") }
        try self.init(in: sets[0], limit: limit)
    }

    /// Reads the `Tag` elements of a parent.
    package init(in parent: XMLTree, limit: Int) throws(S3Error) {
        let pairs = try parent.children.map { tag throws(S3Error) in
            guard tag.name == "Tag", let key = tag.children(named: "Key").first,
                let value = tag.children(named: "Value").first
            else { throw S3Error(.malformedXML, "each Tag needs a Key and a Value") }
            return (key.content, value.content)
        }
        try self.init(pairs, limit: limit)
    }

    private init(_ pairs: [([UInt8], [UInt8])], limit: Int) throws(S3Error) {
        guard pairs.count <= limit else {
            throw S3Error(.invalidTag, "there are \(pairs.count) tags; the limit is \(limit)")
        }
        for (key, value) in pairs.sorted(by: { $0.0.lexicographicallyPrecedes($1.0) }) {
            guard tags.last?.key.utf8.elementsEqual(key) != true else {
                throw S3Error(.invalidTag, "the tag '\(key.lossyText)' is given twice")
            }
            tags.append(
                Tag(
                    key: try Self.text(key, as: "key", lengths: S3Limits.tagKeyLengths),
                    value: try Self.text(value, as: "value", lengths: S3Limits.tagValueLengths)))
        }
    }

    /// `nil` without tags. Only separators are escaped, so that other text keeps its size.
    package var stored: String? {
        func escaped(_ text: String) -> String {
            text.utf8.flatMap { byte in
                "%&+=".utf8.contains(byte)
                    ? Array(URIText.encode([byte], keepingSlashes: false).utf8) : [byte]
            }.lossyText
        }
        let pairs = tags.map { "\(escaped($0.key))=\(escaped($0.value))" }
        return pairs.isEmpty ? nil : pairs.joined(separator: "&")
    }

    package var document: [UInt8] {
        XMLWriter.document("Tagging") { xml in
            xml.group("TagSet") { xml in
                for tag in tags {
                    xml.group("Tag") {
                        $0.add("Key", tag.key)
                        $0.add("Value", tag.value)
                    }
                }
            }
        }
    }

    private static func text(_ bytes: [UInt8], as part: String, lengths: ClosedRange<Int>)
        throws(S3Error) -> String
    {
        guard let text = String(validating: bytes, as: UTF8.self),
            lengths.contains(text.utf16.count), text.unicodeScalars.allSatisfy(\.isPrintableInXML)
        else {
            throw S3Error(
                .invalidTag,
                "the tag \(part) '\(bytes.prefix(40).lossyText)' must have \(lengths.lowerBound) to "
                    + "\(lengths.upperBound) printable characters in UTF-8")
        }
        return text
    }
}

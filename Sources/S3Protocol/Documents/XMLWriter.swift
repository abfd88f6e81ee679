/// Writes a response's document. All text is escaped.
package struct XMLWriter {
    package static let declaration = Array(#"<?xml version="1.0" encoding="UTF-8"?>"#.utf8) + [10]

    private var bytes = declaration
    /// Keys are percent-encoded, as `encoding-type=url` requests.
    package var encodesKeys = false

    package static func document(_ root: String, _ content: (inout XMLWriter) -> Void) -> [UInt8] {
        var writer = XMLWriter()
        // SDKs do not recognize an error that has a namespace.
        let namespace = root == "Error" ? "" : #" xmlns="http://s3.amazonaws.com/doc/2006-03-01/""#
        writer.bytes += "<\(root)\(namespace)>".utf8
        content(&writer)
        writer.tag(root, isClosing: true)
        return writer.bytes
    }

    package mutating func group(_ name: String, _ content: (inout XMLWriter) -> Void) {
        tag(name, isClosing: false)
        content(&self)
        tag(name, isClosing: true)
    }

    /// An element with an `xsi:type`, which is not escaped.
    mutating func group(_ name: String, type: String, _ content: (inout XMLWriter) -> Void) {
        let namespace = "http://www.w3.org/2001/XMLSchema-instance"
        tag(#"\#(name) xmlns:xsi="\#(namespace)" xsi:type="\#(type)""#, isClosing: false)
        content(&self)
        tag(name, isClosing: true)
    }

    /// Omits the element if `text` is `nil`.
    package mutating func add(_ name: String, _ text: String?) {
        guard let text else { return }
        group(name) { $0.append(text) }
    }

    package mutating func add(_ name: String, _ number: Int) { add(name, String(number)) }

    package mutating func add(_ name: String, _ flag: Bool) { add(name, flag ? "true" : "false") }

    package mutating func add(_ name: String, key: [UInt8]?) {
        add(name, key.map { encodesKeys ? URIText.encode($0, keepingSlashes: true) : $0.lossyText })
    }

    package mutating func add(etag: String?) { add("ETag", etag.map { "\"\($0)\"" }) }

    package mutating func add(_ checksum: Checksum?, withType: Bool) {
        guard let checksum else { return }
        add(checksum.algorithm.elementName, checksum.text)
        if withType { add("ChecksumType", checksum.type.rawValue) }
    }

    package mutating func append(_ text: String) {
        var text = text
        text.withUTF8 { append($0) }
    }

    private mutating func append(_ text: UnsafeBufferPointer<UInt8>) {
        func isPlain(_ byte: UInt8) -> Bool {
            byte >= 32 && byte != UInt8(ascii: "<") && byte != UInt8(ascii: ">")
                && byte != UInt8(ascii: "&")
        }
        if text.allSatisfy(isPlain) {
            bytes += text
            return
        }
        for byte in text {
            switch byte {
            case UInt8(ascii: "<"): bytes += "&lt;".utf8
            case UInt8(ascii: ">"): bytes += "&gt;".utf8
            case UInt8(ascii: "&"): bytes += "&amp;".utf8
            // XML 1.0 forbids most of these even as references. S3 sends them so too: a client
            // that fails is better than one that acts on a different key.
            case 0..<32: bytes += "&#\(byte);".utf8
            default: bytes.append(byte)
            }
        }
    }

    private mutating func tag(_ name: String, isClosing: Bool) {
        bytes.append(UInt8(ascii: "<"))
        if isClosing { bytes.append(UInt8(ascii: "/")) }
        bytes += name.utf8
        bytes.append(UInt8(ascii: ">"))
    }
}

extension Unicode.Scalar {
    /// XML 1.0 forbids U+FFFE, U+FFFF and most control characters.
    var isPrintableInXML: Bool { value >= 32 && value != 0xFFFE && value != 0xFFFF }
}

extension S3Error {
    package func document(requestID: String) -> [UInt8] {
        // A message may quote a key, and must stay readable whatever that contains.
        let printable = message.unicodeScalars.map { $0.isPrintableInXML ? String($0) : "?" }
        return XMLWriter.document("Error") {
            $0.add("Code", code.rawValue)
            $0.add("Message", printable.joined())
            $0.add("RequestId", requestID)
        }
    }
}

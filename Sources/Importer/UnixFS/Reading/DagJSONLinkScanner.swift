import Multiformats

/// Why a dag-json block cannot be scanned, and where.
struct DagJSONScanError: Error, Equatable, CustomStringConvertible {
    let expected: String
    let offset: Int

    var description: String { "not dag-json: expected \(expected) at byte \(offset)" }
}

/// Finds the links in a dag-json block without building its values.
///
/// A link is a map whose only entry has the key "/" and a string value. Any JSON is accepted,
/// whether or not it is canonical, because other writers' blocks cannot be re-encoded.
struct DagJSONLinkScanner {
    private static let maximumDepth = 1024

    private let block: UnsafeRawBufferPointer
    private var position = 0
    private var links: [CID] = []
    /// The brackets that close the open arrays and maps, outermost first.
    private var closers: [Unicode.Scalar] = []

    private init(_ block: UnsafeRawBufferPointer) { self.block = block }

    static func links(in block: UnsafeRawBufferPointer) throws(DagJSONScanError) -> [CID] {
        var scanner = DagJSONLinkScanner(block)
        repeat {
            if try scanner.scanValue() { try scanner.advanceToNextValue() }
        } while !scanner.closers.isEmpty
        scanner.skipWhitespace()
        guard scanner.next == nil else { throw scanner.expected("the end of the block") }
        return scanner.links
    }

    /// - Returns: `false` after entering an array or map, whose first value comes next.
    private mutating func scanValue() throws(DagJSONScanError) -> Bool {
        guard closers.count <= Self.maximumDepth else { throw expected("less nesting") }
        if takeToken("[") {
            if takeToken("]") { return true }
            closers.append("]")
            return false
        }
        if takeToken("{") { return try scanMapStart() }
        if next == "\"" {
            _ = try string()
            return true
        }
        for word in ["true", "false", "null"] where block[position...].starts(with: word.utf8) {
            position += word.utf8.count
            return true
        }
        try skipNumber()
        return true
    }

    private mutating func scanMapStart() throws(DagJSONScanError) -> Bool {
        if takeToken("}") { return true }
        closers.append("}")
        guard try key() == [UInt8(ascii: "/")], next == "\"" else { return false }
        let text = String(decoding: try string(), as: UTF8.self)
        skipWhitespace()
        guard next == "}" else { return true }
        // The offset identifies the link; which part of it is wrong does not matter.
        guard let cid = try? CID(text) else { throw expected("a CID in the link that ends") }
        links.append(cid)
        return true
    }

    private mutating func advanceToNextValue() throws(DagJSONScanError) {
        while let closer = closers.last {
            if takeToken(",") {
                if closer == "}" { _ = try key() }
                return
            }
            guard takeToken(closer) else { throw expected("',' or '\(closer)'") }
            closers.removeLast()
        }
    }

    private mutating func key() throws(DagJSONScanError) -> [UInt8] {
        let key = try string()
        guard takeToken(":") else { throw expected("':'") }
        skipWhitespace()
        return key
    }

    /// Escapes outside ASCII are not decoded exactly, since they cannot be part of a link.
    private mutating func string() throws(DagJSONScanError) -> [UInt8] {
        guard takeToken("\"") else { throw expected("a string") }
        var bytes: [UInt8] = []
        while !take("\"") {
            guard let scalar = next, scalar >= " " else { throw expected("the end of a string") }
            position += 1
            let byte = scalar == "\\" ? try escape() : block[position - 1]
            if bytes.count <= CID.maximumTextByteCount { bytes.append(byte) }
        }
        return bytes
    }

    private mutating func escape() throws(DagJSONScanError) -> UInt8 {
        if take("/") { return UInt8(ascii: "/") }
        for scalar in "\"\\bfnrt".unicodeScalars where take(scalar) { return 0 }
        guard take("u") else { throw expected("an escape sequence") }
        var code = 0
        for _ in 0..<4 {
            guard let scalar = next, let digit = Character(scalar).hexDigitValue else {
                throw expected("a hexadecimal digit")
            }
            code = code * 16 + digit
            position += 1
        }
        return code < 0x80 ? UInt8(code) : 0
    }

    private mutating func skipNumber() throws(DagJSONScanError) {
        _ = take("-")
        if !take("0") { try skipDigits(of: "a value") }
        if take(".") { try skipDigits(of: "a fraction") }
        guard take("e") || take("E") else { return }
        _ = take("+") || take("-")
        try skipDigits(of: "an exponent")
    }

    private mutating func skipDigits(of part: String) throws(DagJSONScanError) {
        let start = position
        while let scalar = next, scalar >= "0", scalar <= "9" { position += 1 }
        guard position > start else { throw expected(part) }
    }

    private var next: Unicode.Scalar? {
        position < block.count ? Unicode.Scalar(block[position]) : nil
    }

    private mutating func take(_ scalar: Unicode.Scalar) -> Bool {
        guard next == scalar else { return false }
        position += 1
        return true
    }

    private mutating func takeToken(_ scalar: Unicode.Scalar) -> Bool {
        skipWhitespace()
        return take(scalar)
    }

    private mutating func skipWhitespace() {
        while take(" ") || take("\n") || take("\r") || take("\t") {}
    }

    private func expected(_ what: String) -> DagJSONScanError {
        DagJSONScanError(expected: what, offset: position)
    }
}

import IngestAPI

/// Escapes a file for a terminal, although its blocks may end in the middle of a character.
struct TerminalFilter {
    private var pending: [UInt8] = []

    /// The output that is still due at the end of the file.
    var remainder: [UInt8] { Self.escaped(pending[...]) }

    mutating func escape(_ block: [UInt8]) -> [UInt8] {
        let bytes = pending + block
        let lastLeadByte = bytes.indices.suffix(3).last { bytes[$0] >= 0xC0 }
        let end = lastLeadByte ?? bytes.endIndex
        pending = Array(bytes[end...])
        return Self.escaped(bytes[..<end])
    }

    private static func escaped(_ bytes: ArraySlice<UInt8>) -> [UInt8] {
        TerminalText.escaped(Array(bytes), keeping: ["\n", "\r", "\t"])
    }
}

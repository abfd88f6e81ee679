import Importer

/// A POSIX ustar header, preceded by a pax header for the values that do not fit its fields.
struct TarHeader {
    enum Kind {
        case file(byteCount: Int)
        case directory
        case symlink(target: [UInt8])
    }

    static let endOfArchive = [UInt8](repeating: 0, count: 2 * blockByteCount)
    /// Ends an incomplete archive between two entries, where readers would take the end of the
    /// input for the end of the archive. It announces pax records that never follow.
    static let truncationMarker = Fields(name: paxName, type: "x", byteCount: blockByteCount)
        .encoded
    private static let paxName = Array("PaxHeader".utf8)
    private static let blockByteCount = 512
    private static let nameByteCount = 100
    /// Eleven octal digits.
    private static let numbers = 0..<(1 << 33)

    let path: [UInt8]
    let kind: Kind
    let mode: UInt32?
    let mtime: UnixFSTime

    static func padding(after byteCount: Int) -> [UInt8] {
        [UInt8](repeating: 0, count: -byteCount & (blockByteCount - 1))
    }

    var encoded: [UInt8] {
        var fields = Fields(name: path, seconds: Int(mtime.seconds))
        switch kind {
        case .file(let byteCount): fields.byteCount = byteCount
        // No trailing slash, which Kubo's extractor rejects.
        case .directory: (fields.type, fields.mode) = ("5", 0o755)
        case .symlink(let target): (fields.type, fields.mode, fields.target) = ("2", 0o777, target)
        }
        // Setuid, setgid and sticky bits of uploaded content are not passed on.
        if let mode { fields.mode = Int(mode & 0o777) }
        let records = extendedRecords(for: fields)
        guard !records.isEmpty else { return fields.encoded }
        let extended = Fields(name: Self.paxName, type: "x", byteCount: records.count)
        return extended.encoded + records + Self.padding(after: records.count) + fields.encoded
    }

    private func extendedRecords(for fields: Fields) -> [UInt8] {
        var records: [UInt8] = []
        func add(_ key: String, _ value: some Collection<UInt8>) {
            // The length counts its own digits.
            let rest = key.utf8.count + value.count + 3
            let length = rest + String(rest + String(rest).count).count
            records += "\(length) \(key)=".utf8
            records += value
            records.append(UInt8(ascii: "\n"))
        }
        if fields.name.count > Self.nameByteCount { add("path", fields.name) }
        if fields.target.count > Self.nameByteCount { add("linkpath", fields.target) }
        if !Self.numbers.contains(fields.byteCount) { add("size", String(fields.byteCount).utf8) }
        if mtime.nanoseconds > 0 || !Self.numbers.contains(fields.seconds) {
            add("mtime", Self.decimal(mtime).utf8)
        }
        return records
    }

    private static func decimal(_ time: UnixFSTime) -> String {
        let total = Int128(time.seconds) * 1_000_000_000 + Int128(time.nanoseconds)
        let (seconds, fraction) = total.magnitude.quotientAndRemainder(dividingBy: 1_000_000_000)
        return "\(total < 0 ? "-" : "")\(seconds).\(String(1_000_000_000 + fraction).dropFirst())"
    }

    private struct Fields {
        var name: [UInt8]
        var type = "0"
        var mode = 0o644
        var byteCount = 0
        var seconds = 0
        var target: [UInt8] = []

        var encoded: [UInt8] {
            var block = [UInt8](repeating: 0, count: blockByteCount)
            func put(_ bytes: some Collection<UInt8>, at offset: Int) {
                block.replaceSubrange(offset..<offset + bytes.count, with: bytes)
            }
            func put(octal number: Int, digits: Int, at offset: Int) {
                let text = String(numbers.contains(number) ? number : 0, radix: 8)
                put(
                    (String(repeating: "0", count: digits - text.count) + text + "\0").utf8,
                    at: offset)
            }
            put(name.prefix(nameByteCount), at: 0)
            put(octal: mode, digits: 7, at: 100)
            put(octal: 0, digits: 7, at: 108)  // uid
            put(octal: 0, digits: 7, at: 116)  // gid
            put(octal: byteCount, digits: 11, at: 124)
            put(octal: seconds, digits: 11, at: 136)
            put(type.utf8, at: 156)
            put(target.prefix(nameByteCount), at: 157)
            put("ustar\u{0}00".utf8, at: 257)
            // The checksum counts its own field as spaces.
            put(repeatElement(UInt8(ascii: " "), count: 8), at: 148)
            put(octal: block.reduce(0) { $0 + Int($1) }, digits: 6, at: 148)
            return block
        }
    }
}

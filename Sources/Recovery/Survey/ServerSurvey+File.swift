import DatasetIndex
import Multiformats
import Pinset
import PosixIO
import ShardStorage

/// The file that carries a survey to another server: a signature, parts that each have a kind and a
/// length of four bytes, and the SHA-256 of all that.
extension ServerSurvey {
    private enum Part: UInt8 { case cluster, command, record, facts, indexPart, tokenRow }

    private static let signature = Array("ingestd-survey-1".utf8)
    private static let digestByteCount = 32
    /// Files or facts in one part.
    private static let partLength = 4096

    package func encoded() throws -> [UInt8] {
        var bytes = Self.signature
        func append(_ part: Part, _ content: [UInt8]) {
            bytes +=
                [part.rawValue] + withUnsafeBytes(of: UInt32(content.count).bigEndian, Array.init)
            bytes += content
        }
        func inParts<Item>(_ items: [Item], _ body: ([Item]) -> Void) {
            for start in stride(from: 0, to: items.count, by: Self.partLength) {
                body(Array(items[start...].prefix(Self.partLength)))
            }
        }
        append(.cluster, Array(cluster.utf8))
        for command in membership { append(.command, command.encoded) }
        for (holder, found) in files {
            inParts(found) { append(.command, Command.disk(.adopt(holder, $0)).encoded) }
        }
        for record in newest.values { append(.record, record.encoded) }
        inParts(facts.all) { append(.facts, Fact.encoded($0)) }
        for part in indexParts { append(.indexPart, part.encoded) }
        tokens?.forEachRow { row in
            append(
                .tokenRow,
                [row.table.rawValue] + CBOR.array([.bytes(row.key), .bytes(row.value)]).encoded)
        }
        bytes += try Self.digest(of: bytes[...])
        return bytes
    }

    /// - Throws: `InvalidSurvey`, or why the file cannot be read.
    package init(path: String) throws {
        let file = try FileSystem.loadFile(path, byteLimit: 1 << 36)
        var rest = file.dropLast(Self.digestByteCount)
        guard rest.starts(with: Self.signature),
            try Self.digest(of: rest).elementsEqual(file.suffix(Self.digestByteCount))
        else { throw InvalidSurvey(path: path) }
        rest = rest.dropFirst(Self.signature.count)
        self.init(cluster: "", membership: [])
        var rows: [StateRow] = []
        while let kind = rest.first {
            let count = rest.dropFirst().prefix(4).reduce(0) { $0 << 8 | Int($1) }
            let content = Array(rest.dropFirst(5).prefix(count))
            rest = rest.dropFirst(5 + count)
            switch Part(rawValue: kind) {
            case .cluster: cluster = String(decoding: content, as: UTF8.self)
            case .command:
                switch try Command(decoding: content) {
                case .disk(.adopt(let holder, let found)): files[holder, default: []] += found
                case let command: membership.append(command)
                }
            case .record: add(try RootRecordFile(decoding: content))
            case .facts: facts.merge(try Fact.list(decoding: content))
            case .indexPart: indexParts.append(try IndexPart(decoding: content))
            case .tokenRow:
                let pair = try CBOR(decoding: Array(content.dropFirst())).arrayValue ?? []
                guard let table = content.first.flatMap(StateTable.init), pair.count == 2,
                    let key = pair[0].bytesValue, let value = pair[1].bytesValue
                else { throw InvalidSurvey(path: path) }
                rows.append(StateRow(table: table, key: key, value: value))
            case nil: throw InvalidSurvey(path: path)
            }
        }
        if !rows.isEmpty { tokens = try PinsetState(rows: rows) }
    }

    private static func digest(of bytes: ArraySlice<UInt8>) throws -> [UInt8] {
        try bytes.withUnsafeBytes { try BlockHasher(.sha2_256).digest($0) }
    }
}

struct InvalidSurvey: Error, CustomStringConvertible {
    let path: String

    var description: String {
        "\(path) is incomplete, or not a file written by `ingestd recover --survey`; copy it again"
    }
}

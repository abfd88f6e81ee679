import Importer
import Multiformats

/// One block of a run: a dag-cbor B-tree of changes, sorted by path (RFC 0025).
package struct RunNode: Sendable {
    struct Child: Sendable {
        /// The greatest path below it.
        let last: EditPath
        let cid: CID

        var encoded: CBOR { .array([.bytes(last.joined), .cid(cid)]) }
    }

    static let leafKey = "changes"
    static let branchKey = "children"

    /// Empty in a branch.
    package private(set) var changes: [PathChange] = []
    /// Empty in a leaf.
    private(set) var children: [Child] = []

    /// - Throws: `corruptRun`.
    package init(_ cid: CID, block: [UInt8]) throws(EditError) {
        do {
            let node = try CBOR(decoding: block)
            try check(node.mapValue?.count == 1)
            if let items = node[Self.leafKey]?.arrayValue {
                changes = try items.map(PathChange.init(decoding:))
            } else {
                children = try require(node[Self.branchKey]?.arrayValue).map {
                    let fields = try require($0.arrayValue, count: 2)
                    return try Child(
                        last: EditPath(decoding: fields[0]), cid: require(fields[1].cidValue))
                }
                try check(!children.isEmpty)
            }
            let paths = changes.map(\.path) + children.map(\.last)
            try check(zip(paths, paths.dropFirst()).allSatisfy { $0 < $1 })
        } catch {
            throw .corruptRun(cid)
        }
    }

    /// - Parameter items: The encoded changes or children.
    static func block(of items: [UInt8], count: Int, isLeaf: Bool) -> [UInt8] {
        var block: [UInt8] = []
        CBOR.appendHead(.map, 1, to: &block)
        CBOR.string(isLeaf ? leafKey : branchKey).append(to: &block)
        CBOR.appendHead(.array, UInt64(count), to: &block)
        return block + items
    }
}

extension PathChange {
    /// `[path, replaces, time, attributes, action]`; the action is a number and its arguments. A basis
    /// follows as the bytes of its CID, or as null.
    func encoded(linksFiles: Bool) -> CBOR {
        let fields: [CBOR] =
            switch action {
            case .put(let entry):
                [
                    .unsigned(entry.kind == .symlink ? 1 : 0),
                    linksFiles ? .cid(entry.cid) : .bytes(entry.cid.bytes),
                    .unsigned(entry.cumulativeByteCount), .unsigned(entry.fileByteCount),
                ]
            case .directory(nil): [.unsigned(2)]
            case .directory(let metadata?):
                [
                    .unsigned(2), metadata.mode.map { .unsigned(UInt64($0)) } ?? .null,
                    metadata.mtime.map { .integer($0.seconds) } ?? .null,
                    .unsigned(UInt64(metadata.mtime?.nanoseconds ?? 0)),
                ]
            case .remove: [.unsigned(3)]
            case .removeIfEmpty: [.unsigned(4)]
            case .prune: [.unsigned(5)]
            case .amend(let file): [.unsigned(6)] + (file.map { [.bytes($0.bytes)] } ?? [])
            }
        var items: [CBOR] = [
            .bytes(path.joined), .bool(replaces), .integer(time),
            .map(attributes.map { CBOR.Entry($0.key, .string($0.value)) }), .array(fields),
        ]
        if let basis { items.append(basis.cid.map { .bytes($0.bytes) } ?? .null) }
        return .array(items)
    }

    fileprivate init(decoding item: CBOR) throws {
        let fields: [CBOR] = try require(item.arrayValue)
        try check((5...6).contains(fields.count))
        try self.init(
            EditPath(decoding: fields[0]), Action(decoding: require(fields[4].arrayValue)),
            time: require(fields[2].integerValue))
        replaces = try require(fields[1].boolValue)
        for entry in try require(fields[3].mapValue) {
            let name = String(decoding: entry.key, as: UTF8.self)
            attributes[name] = try require(entry.value.stringValue) as String
        }
        if fields.count == 6 {
            basis = Basis(
                cid: fields[5].isNull ? nil : try CID(bytes: require(fields[5].bytesValue)))
        }
        try checkStorable()
    }
}

extension PathChange.Action {
    fileprivate init(decoding fields: [CBOR]) throws {
        switch (try require(fields.first?.unsignedValue), fields.count) {
        case (0...1, 4):
            self = try .put(
                TreeEntry(
                    kind: fields[0] == .unsigned(1) ? .symlink : .file,
                    cid: fields[1].cidValue ?? CID(bytes: require(fields[1].bytesValue)),
                    cumulativeByteCount: require(fields[2].unsignedValue),
                    fileByteCount: require(fields[3].unsignedValue)))
        case (2, 1): self = .directory(nil)
        case (2, 4):
            var metadata = EntryMetadata()
            if !fields[1].isNull { metadata.mode = try word(fields[1]) }
            if !fields[2].isNull {
                metadata.mtime = try UnixFSTime(
                    seconds: require(fields[2].integerValue), nanoseconds: word(fields[3]))
            }
            self = .directory(metadata)
        case (3, 1): self = .remove
        case (4, 1): self = .removeIfEmpty
        case (5, 1): self = .prune
        case (6, 1): self = .amend(nil)
        case (6, 2): self = try .amend(CID(bytes: require(fields[1].bytesValue)))
        default: throw Malformed()
        }
    }
}

extension EditPath {
    fileprivate init(decoding item: CBOR) throws {
        try self.init(parsing: require(item.bytesValue) as [UInt8])
    }
}

private struct Malformed: Error {}

private func check(_ condition: Bool) throws {
    guard condition else { throw Malformed() }
}

private func require<Value>(_ value: Value?) throws -> Value {
    guard let value else { throw Malformed() }
    return value
}

private func require(_ fields: [CBOR]?, count: Int) throws -> [CBOR] {
    guard let fields, fields.count == count else { throw Malformed() }
    return fields
}

private func word(_ item: CBOR) throws -> UInt32 {
    try require(item.unsignedValue.flatMap(UInt32.init(exactly:)))
}

import Multiformats

/// The protobuf message in the `Data` of a UnixFS dag-pb node (UnixFS specification, message
/// `Data`), as it stands in the block: sizes are not yet compared with the links.
struct UnixFSMessage {
    var type: UnixFSNode.NodeType
    /// Position of field 2 within the message.
    var data: Range<Int>?
    var fileByteCount: UInt64?
    var blockByteCounts: [UInt64] = []
    var hashType: UInt64?
    var fanout: UInt64?
    var mode: UInt32?
    var mtime: UnixFSTime?

    /// Decodes a message. Unknown fields are skipped, as protobuf wants for later versions; a
    /// repeated single field, a wrong wire type or an impossible value is an error.
    init(decoding bytes: UnsafeRawBufferPointer) throws(UnixFSNodeError) {
        var reader = ProtobufReader(bytes)
        var type: UnixFSNode.NodeType?
        self.type = .raw
        while let entry = try reader.nextField() {
            let field = entry.number
            switch field {
            case 1:
                let code = try entry.varint()
                guard type == nil else { throw .repeatedField(field) }
                guard let known = UnixFSNode.NodeType(rawValue: code) else {
                    throw .unknownType(code)
                }
                type = known
            case 2: try Self.set(&data, field, entry.bytes())
            case 3: try Self.set(&fileByteCount, field, entry.varint())
            case 4: try appendBlockByteCounts(from: entry, in: bytes)
            case 5: try Self.set(&hashType, field, entry.varint())
            case 6: try Self.set(&fanout, field, entry.varint())
            case 7:
                let value = try entry.varint()
                guard let mode = UInt32(exactly: value) else { throw .valueOutOfRange(field) }
                try Self.set(&self.mode, field, mode)
            case 8:
                let range = try entry.bytes()
                let time = try Self.time(
                    UnsafeRawBufferPointer(rebasing: bytes[range]))
                try Self.set(&mtime, field, time)
            default: break
            }
        }
        guard let type else { throw .missingType }
        self.type = type
    }

    private static func set<Value>(
        _ target: inout Value?, _ field: UInt64, _ value: Value
    ) throws(UnixFSNodeError) {
        guard target == nil else { throw .repeatedField(field) }
        target = value
    }

    /// Takes both forms of a repeated number: one field each, as every UnixFS writer does, and
    /// packed, as any protobuf reader must.
    private mutating func appendBlockByteCounts(
        from field: ProtobufReader.Field, in bytes: UnsafeRawBufferPointer
    ) throws(UnixFSNodeError) {
        guard case .bytes(let range) = field.value else {
            blockByteCounts.append(try field.varint())
            return
        }
        var packed = ProtobufReader(bytes, range: range)
        do {
            while !packed.isAtEnd { blockByteCounts.append(try packed.varint()) }
        } catch {
            throw .truncated
        }
    }

    private static func time(
        _ bytes: UnsafeRawBufferPointer
    ) throws(UnixFSNodeError) -> UnixFSTime {
        var reader = ProtobufReader(bytes)
        var seconds: UInt64?
        var nanoseconds: UInt32?
        while let field = try reader.nextField() {
            switch (field.number, field.value) {
            case (1, .varint(let value)): try set(&seconds, 8, value)
            case (2, .fixed32(let value)): try set(&nanoseconds, 8, value)
            case (1, _), (2, _): throw .wrongWireType(field: 8)
            default: break
            }
        }
        guard let seconds, nanoseconds ?? 0 < 1_000_000_000 else { throw .valueOutOfRange(8) }
        return UnixFSTime(
            seconds: Int64(bitPattern: seconds), nanoseconds: nanoseconds ?? 0)
    }
}

extension ProtobufReader {
    fileprivate mutating func nextField() throws(UnixFSNodeError) -> Field? {
        let field: Field?
        do {
            field = try next()
        } catch {
            guard case .unsupportedWireType(let number, _, _) = error else { throw .truncated }
            throw .wrongWireType(field: number)
        }
        guard field?.number != 0 else { throw .wrongWireType(field: 0) }
        return field
    }
}

extension ProtobufReader.Field {
    fileprivate func varint() throws(UnixFSNodeError) -> UInt64 {
        guard case .varint(let integer) = value else { throw .wrongWireType(field: number) }
        return integer
    }

    fileprivate func bytes() throws(UnixFSNodeError) -> Range<Int> {
        guard case .bytes(let range) = value else { throw .wrongWireType(field: number) }
        return range
    }
}

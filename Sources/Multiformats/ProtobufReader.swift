/// Why bytes are not a Protocol Buffers message. Offsets count from the start of the buffer.
package enum ProtobufError: Error, Equatable, Sendable {
    case truncated(offset: Int)
    /// A number does not fit 64 bits.
    case malformedVarint(offset: Int)
    /// A deprecated group, or a wire type that does not exist.
    case unsupportedWireType(number: UInt64, wireType: UInt8, offset: Int)
}

/// Reads the fields of a Protocol Buffers message in wire order, without copying their contents.
package struct ProtobufReader {
    package enum Value: Equatable, Sendable {
        case varint(UInt64)
        case fixed64(UInt64)
        /// The position of a length-delimited value in the buffer.
        case bytes(Range<Int>)
        case fixed32(UInt32)
    }

    package struct Field: Equatable, Sendable {
        package let number: UInt64
        package let wireType: UInt8
        /// The position of the field's tag in the buffer.
        package let offset: Int
        package let value: Value
    }

    private let buffer: UnsafeRawBufferPointer
    private var position: Int

    /// - Parameter range: The position of an embedded message; `nil` reads the whole buffer.
    package init(_ message: UnsafeRawBufferPointer, range: Range<Int>? = nil) {
        let range = range ?? 0..<message.count
        buffer = UnsafeRawBufferPointer(rebasing: message[..<range.upperBound])
        position = range.lowerBound
    }

    package var isAtEnd: Bool { position == buffer.count }

    /// The next field, or `nil` at the end. The caller validates field numbers.
    package mutating func next() throws(ProtobufError) -> Field? {
        if isAtEnd { return nil }
        let offset = position
        let tag = try varint()
        let wireType = UInt8(tag & 7)
        let value: Value
        switch wireType {
        case 0: value = .varint(try varint())
        case 1:
            let start = try advance(by: 8, inFieldAt: offset).lowerBound
            value = .fixed64(
                UInt64(littleEndian: buffer.loadUnaligned(fromByteOffset: start, as: UInt64.self)))
        case 2:
            let byteCount = try varint()
            value = .bytes(try advance(by: byteCount, inFieldAt: offset))
        case 5:
            let start = try advance(by: 4, inFieldAt: offset).lowerBound
            value = .fixed32(
                UInt32(littleEndian: buffer.loadUnaligned(fromByteOffset: start, as: UInt32.self)))
        default: throw .unsupportedWireType(number: tag >> 3, wireType: wireType, offset: offset)
        }
        return Field(number: tag >> 3, wireType: wireType, offset: offset, value: value)
    }

    /// A number without a tag, as in a packed repeated field. Padded forms are accepted.
    package mutating func varint() throws(ProtobufError) -> UInt64 {
        do {
            return try Varint.decode(buffer, at: &position)
        } catch .truncated {
            throw .truncated(offset: position)
        } catch {
            throw .malformedVarint(offset: position)
        }
    }

    private mutating func advance(
        by byteCount: UInt64, inFieldAt offset: Int
    ) throws(ProtobufError) -> Range<Int> {
        guard byteCount <= UInt64(buffer.count - position) else { throw .truncated(offset: offset) }
        let start = position
        position += Int(byteCount)
        return start..<position
    }
}

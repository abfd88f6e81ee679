/// Why a block is not dag-pb; offsets count from the start of the block.
package enum DagPBError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The block ends inside a field.
    case truncated(offset: Int)
    /// A field number, length or Tsize does not fit 64 bits.
    case malformedVarint(offset: Int)
    /// A field that dag-pb does not have, or one with the wrong wire type.
    case unexpectedField(number: UInt64, wireType: UInt8, offset: Int)
    /// A field that occurs twice, or after one it must precede.
    case misplacedField(String, offset: Int)
    /// A link without a hash.
    case missingHash(offset: Int)
    /// A link whose hash is not a CID.
    case malformedCID(CIDError, offset: Int)

    package var description: String {
        let reason =
            switch self {
            case .truncated(let offset): "the field at byte \(offset) is truncated"
            case .malformedVarint(let offset): "the number at byte \(offset) is longer than 64 bits"
            case .unexpectedField(let number, let wireType, let offset):
                "unexpected field \(number) with wire type \(wireType) at byte \(offset)"
            case .misplacedField(let name, let offset):
                "the \(name) field at byte \(offset) is repeated or out of order"
            case .missingHash(let offset): "the link at byte \(offset) has no hash"
            case .malformedCID(let error, let offset): "the link at byte \(offset): \(error)"
            }
        return "not a valid dag-pb block: \(reason); recreate the block from its source"
    }
}

extension DagPBNode {
    /// Reads a block as strictly as go-codec-dagpb: Data may precede the links but not split them,
    /// and unknown, repeated or misplaced fields are refused. Padded varints are accepted.
    package init(decoding block: UnsafeRawBufferPointer) throws(DagPBError) {
        self.init(links: [], data: nil)
        var fields = ProtobufReader(block)
        var linksEnded = false
        while let field = try fields.nextDagPBField() {
            guard case .bytes(let content) = field.value, field.number == 1 || field.number == 2
            else {
                throw field.unexpected
            }
            if field.number == 1 {
                guard data == nil else { throw .misplacedField("Data", offset: field.offset) }
                data = Array(block[content])
                linksEnded = !links.isEmpty
            } else {
                guard !linksEnded else { throw .misplacedField("Links", offset: field.offset) }
                links.append(try DagPBLink(decoding: block, content, at: field.offset))
            }
        }
    }

    /// Reads a block as `init(decoding:)` with a pointer does.
    package init(decoding block: [UInt8]) throws(DagPBError) {
        self = try block.withUnsafeBufferPointer { (bytes) throws(DagPBError) in
            try DagPBNode(decoding: UnsafeRawBufferPointer(bytes))
        }
    }
}

extension DagPBLink {
    fileprivate init(
        decoding block: UnsafeRawBufferPointer, _ range: Range<Int>, at offset: Int
    ) throws(DagPBError) {
        var fields = ProtobufReader(block, range: range)
        var cid: CID?
        var name: [UInt8]?
        var tsize: UInt64?
        while let field = try fields.nextDagPBField() {
            switch (field.number, field.value) {
            case (1, .bytes(let content)):
                guard cid == nil, name == nil, tsize == nil else {
                    throw .misplacedField("Hash", offset: field.offset)
                }
                do {
                    cid = try CID(exactly: UnsafeRawBufferPointer(rebasing: block[content]))
                } catch {
                    throw .malformedCID(error, offset: field.offset)
                }
            case (2, .bytes(let content)):
                guard name == nil, tsize == nil else {
                    throw .misplacedField("Name", offset: field.offset)
                }
                name = Array(block[content])
            case (3, .varint(let value)):
                guard tsize == nil else { throw .misplacedField("Tsize", offset: field.offset) }
                tsize = value
            default:
                throw field.unexpected
            }
        }
        guard let cid else { throw .missingHash(offset: offset) }
        self.init(cid: cid, name: name ?? [], tsize: tsize ?? 0)
        hasName = name != nil
        hasTsize = tsize != nil
    }
}

extension ProtobufReader {
    fileprivate mutating func nextDagPBField() throws(DagPBError) -> Field? {
        do {
            return try next()
        } catch {
            switch error {
            case .truncated(let offset): throw .truncated(offset: offset)
            case .malformedVarint(let offset): throw .malformedVarint(offset: offset)
            case .unsupportedWireType(let number, let wireType, let offset):
                throw .unexpectedField(number: number, wireType: wireType, offset: offset)
            }
        }
    }
}

extension ProtobufReader.Field {
    fileprivate var unexpected: DagPBError {
        .unexpectedField(number: number, wireType: wireType, offset: offset)
    }
}

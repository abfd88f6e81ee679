/// Encodes a CARv1 section by section. Its static functions encode pieces and whole small CARs.
package struct CARWriter {
    /// Receives consecutive bytes, and their offset in the CAR.
    package typealias Output = (_ bytes: [UInt8], _ offset: Int) throws -> Void

    private let start: Int
    /// The length of the CAR so far.
    package private(set) var position = 0

    /// - Parameter start: The number of leading bytes to omit, which a resumed reader already has.
    package init(from start: Int = 0) { self.start = start }

    /// The number of bytes that will still be omitted.
    package var pendingOmission: Int { max(0, start - position) }

    package mutating func writeHeader(roots: [CID], to output: Output) rethrows {
        try write(CARHeader(roots: roots).encoded, to: output)
    }

    package mutating func writeSection(_ cid: CID, _ block: [UInt8], to output: Output) rethrows {
        try write(Self.sectionHead(cid, blockByteCount: block.count), to: output)
        try write(block, to: output)
    }

    /// Advances past a section that the reader already has.
    package mutating func skipSection(_ cid: CID, blockByteCount: Int) {
        position += Self.sectionByteCount(cid, blockByteCount: blockByteCount)
    }

    private mutating func write(_ bytes: [UInt8], to output: Output) rethrows {
        let omitted = pendingOmission
        if omitted < bytes.count {
            try output(omitted == 0 ? bytes : Array(bytes[omitted...]), position + omitted)
        }
        position += bytes.count
    }

    /// How many bytes one block takes in a CAR: a length, its CID and the block.
    package static func sectionByteCount(_ cid: CID, blockByteCount: Int) -> Int {
        let contentByteCount = cid.byteCount + blockByteCount
        return Varint.byteCount(UInt64(contentByteCount)) + contentByteCount
    }

    /// Appends what precedes a block's bytes in a CAR.
    package static func appendSectionHead(
        _ cid: CID, blockByteCount: Int, to bytes: inout [UInt8]
    ) {
        Varint.append(UInt64(cid.byteCount + blockByteCount), to: &bytes)
        cid.append(to: &bytes)
    }

    /// What precedes a block's bytes in a CAR.
    package static func sectionHead(_ cid: CID, blockByteCount: Int) -> [UInt8] {
        var head: [UInt8] = []
        appendSectionHead(cid, blockByteCount: blockByteCount, to: &head)
        return head
    }

    /// A whole CARv1 in memory, with the blocks in the order given.
    package static func archive(roots: [CID], blocks: [(CID, [UInt8])]) -> [UInt8] {
        var (writer, bytes) = (CARWriter(), [UInt8]())
        writer.writeHeader(roots: roots) { piece, _ in bytes += piece }
        for (cid, block) in blocks {
            writer.writeSection(cid, block) { piece, _ in bytes += piece }
        }
        return bytes
    }
}

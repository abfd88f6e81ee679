import DatasetIndex
import ImportPipeline
import Multiformats

/// A block that an upload sends, as a CAR section: `head`, `payload` and `tail`.
struct PlannedBlock {
    let cid: CID
    let byteCount: Int
    /// Whether a stream may send it.
    let isLeaf: Bool
    let head: [UInt8]
    private(set) var payload: TransferBuffer
    let tail: [UInt8]
    /// Set unless `payload` is a copy.
    private(set) var slab: SharedSlab?

    /// - Parameter slab: Contains the block's payload. Without one, that is copied.
    init(_ cid: CID, _ block: BlockBytes, in slab: SharedSlab?, isLeaf: Bool) {
        var head: [UInt8] = []
        CARWriter.appendSectionHead(cid, blockByteCount: block.byteCount, to: &head)
        head.append(contentsOf: block.prefix)
        self.cid = cid
        self.head = head
        self.slab = slab
        self.isLeaf = isLeaf
        payload = slab?.slice(block.payload) ?? Self.copy(block.payload)
        tail = Array(block.suffix)
        byteCount = block.byteCount
    }

    var sectionByteCount: Int { head.count + payload.byteCount + tail.count }

    /// Includes an estimate for the allocations, which dominate for tiny files.
    var memoryByteCount: Int { 768 + sectionByteCount }

    mutating func copyPayload() {
        payload = payload.withBytes(Self.copy)
        slab = nil
    }

    private static func copy(_ bytes: UnsafeRawBufferPointer) -> TransferBuffer {
        var copy = TransferBuffer(capacity: bytes.count)
        copy.storage.writeBytes(bytes)
        return copy
    }
}

extension CID {
    /// `bafkqaaa`, the empty inline block, which tools write for a CAR that has no root.
    static let placeholder = CID.identity(codec: .raw, data: .init(start: nil, count: 0))

    var isPlaceholder: Bool { codec == .raw && identityData == [] }

    /// Whether a block holds only file content, which the service can take over without reading it.
    func isFileLeaf(head: UnsafeRawBufferPointer, byteCount: Int) -> Bool {
        codec == .raw
            || codec == .dagPB && !Skeleton.includes(self, head: head, byteCount: byteCount)
    }
}

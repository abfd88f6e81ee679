import ImportPipeline
import Multiformats

/// A block that an upload sends, as a CAR section whose content is a range of a source file.
struct PlannedBlock {
    let cid: CID
    let byteCount: Int
    let isLeaf: Bool
    let section: ArchiveRecipe.Section
    /// The file that has its content, numbered in the order of the walk.
    var source: (number: Int, file: ArchiveRecipe.File)?
    /// That content, which saves reading the file again.
    private(set) var content: TransferBuffer?
    /// Set unless `content` is a copy.
    private(set) var slab: SharedSlab?

    /// - Parameter content: The part of the payload that the file has at `fileOffset`.
    init(_ cid: CID, _ block: BlockBytes, content: Range<Int>, at fileOffset: Int, isLeaf: Bool) {
        var section = ArchiveRecipe.Section(
            head: [], content: fileOffset..<fileOffset + content.count)
        CARWriter.appendSectionHead(cid, blockByteCount: block.byteCount, to: &section.head)
        section.head.append(contentsOf: block.prefix)
        section.head.append(contentsOf: block.payload[..<content.lowerBound])
        section.tail.append(
            contentsOf: UnsafeRawBufferPointer(rebasing: block.payload[content.upperBound...]))
        section.tail.append(contentsOf: block.suffix)
        self.cid = cid
        self.section = section
        self.isLeaf = isLeaf
        byteCount = block.byteCount
    }

    /// Includes an estimate for the allocations, which dominate for tiny files.
    var memoryByteCount: Int {
        768 + section.head.count + section.tail.count + (content?.byteCount ?? 0)
    }

    /// The section with its content, if that has been kept.
    var selfContainedSection: ArchiveRecipe.Section {
        var whole = ArchiveRecipe.Section(head: section.head, tail: section.tail)
        content?.withBytes { whole.head.append(contentsOf: $0) }
        return whole
    }

    /// - Parameter slab: Contains the bytes. Without one, they are copied.
    mutating func keepContent(_ bytes: UnsafeRawBufferPointer, in slab: SharedSlab?) {
        content = slab?.slice(bytes) ?? Self.copy(bytes)
        self.slab = slab
    }

    mutating func copyContent() {
        content = content?.withBytes(Self.copy)
        slab = nil
    }

    private static func copy(_ bytes: UnsafeRawBufferPointer) -> TransferBuffer {
        var copy = TransferBuffer(capacity: bytes.count)
        copy.storage.writeBytes(bytes)
        return copy
    }
}

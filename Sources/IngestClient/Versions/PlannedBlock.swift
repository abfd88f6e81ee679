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
    /// A copy of that content, which saves reading the file again.
    private(set) var content: TransferBuffer?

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

    mutating func keepContent(of block: BlockBytes, in range: Range<Int>) {
        var copy = TransferBuffer(capacity: range.count)
        copy.storage.writeBytes(UnsafeRawBufferPointer(rebasing: block.payload[range]))
        content = copy
    }
}

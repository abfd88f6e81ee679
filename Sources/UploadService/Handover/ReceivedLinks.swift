import Importer
import Multiformats
import Spill

/// The links in the blocks that a continued upload has received, in scratch files (RFC 0043).
///
/// Nearly all of them lead to inherited leaves. They are taken in the order of their targets, and the
/// caller keeps those that it cannot resolve, which it then gets back by parent.
final class ReceivedLinks {
    struct Link {
        let target: CID
        /// `target.multihashKey32`.
        let key: Key32
        /// `nil` if the link has no size, or one beyond that of any block.
        let byteCount: Int?
        /// Counts the blocks with links.
        fileprivate let parent: Int

        func hasSameTarget(as other: Link) -> Bool {
            key == other.key && target.codec == other.target.codec
        }
    }

    /// The links by key and codec. Among those to one block, the largest size comes first.
    struct Cursor {
        fileprivate let records: SortedRecords

        func next() throws -> Link? { try records.next().map(ReceivedLinks.decode) }
    }

    /// What follows the key of a record. A SHA-256 digest is its own key, so it is not repeated.
    private enum Form: UInt8 {
        case raw, dagPB, wholeCID
    }

    /// A record ends with a word of the size's complement, whether the CID has version 0, and the
    /// parent.
    private static let parentBitCount = 39
    private static let largestSize = 1 << 24 - 1

    private let byTarget: ExternalSorter
    /// The parent's number, and then a 0 with its own CID or a 1 with a target.
    private let byParent: ExternalSorter
    private var parentCount = 0
    private var record: [UInt8] = []

    init(scratch: any ScratchSpace) {
        byTarget = ExternalSorter(scratch: scratch, memoryByteLimit: 8 << 20)
        byParent = ExternalSorter(scratch: scratch, memoryByteLimit: 2 << 20)
    }

    /// The links that `takeSorted` would return.
    var count: Int { byTarget.count }

    /// - Parameter bytes: The parent's. Without them, the links have no sizes.
    func add(_ targets: [CID], of parent: CID, bytes: UnsafeRawBufferPointer?) throws {
        guard !targets.isEmpty else { return }
        parentCount += 1
        try addByParent(parent, parent: parentCount, isTarget: false)
        try addTargets(targets, of: parent, bytes: bytes)
    }

    /// Removes the links. One that is added again is part of the next call's result.
    func takeSorted() throws -> Cursor { Cursor(records: try byTarget.takeSorted()) }

    func add(_ link: Link) throws {
        let isSHA256 = link.target.hashFunction == .sha2_256 && link.target.digestByteCount == 32
        let form: Form =
            switch link.target.codec {
            case .raw where isSHA256: .raw
            case .dagPB where isSHA256: .dagPB
            default: .wholeCID
            }
        record.removeAll(keepingCapacity: true)
        append(link.key.word0)
        append(link.key.word1)
        append(link.key.word2)
        append(link.key.word3)
        record.append(form.rawValue)
        if form == .wholeCID { link.target.append(to: &record) }
        let complement = Self.largestSize - (link.byteCount ?? Self.largestSize)
        let flagged = complement << 1 | (link.target.version == .v0 ? 1 : 0)
        append(UInt64(flagged) << Self.parentBitCount | UInt64(link.parent))
        try record.withUnsafeBytes(byTarget.add)
    }

    func keep(_ link: Link) throws {
        try addByParent(link.target, parent: link.parent, isTarget: true)
    }

    /// Visits the blocks that have kept links.
    func forEachParent(_ visit: (_ parent: CID, _ targets: [CID]) throws -> Void) throws {
        var current: (parent: CID, targets: [CID])?
        func finishParent() throws {
            if let (parent, targets) = current.take(), !targets.isEmpty {
                try visit(parent, targets)
            }
        }
        try byParent.forEachSorted { record in
            let cid = try CID(exactly: UnsafeRawBufferPointer(rebasing: record[9...]))
            if record[8] == 1 {
                current?.targets.append(cid)
            } else {
                try finishParent()
                current = (cid, [])
            }
        }
        try finishParent()
    }

    private func addTargets(_ targets: [CID], of block: CID, bytes: UnsafeRawBufferPointer?) throws
    {
        guard block.codec == .dagPB, let bytes else {
            for target in targets { try add(target, size: nil) }
            return
        }
        for link in try DagPBNode(decoding: bytes).links {
            try add(link.cid, size: link.hasTsize ? link.tsize : nil)
        }
    }

    private func add(_ target: CID, size: UInt64?) throws {
        guard target.isIdentity else { return try addStored(target, size: size) }
        // An inline block without links is complete.
        if target.codec == .raw { return }
        try addByParent(target, parent: parentCount, isTarget: true)
        try target.withDigest { inline in
            // The completeness check gets this link, and refuses a block that is malformed.
            guard let inner = try? DAGLinks.links(of: target, inline) else { return }
            try addTargets(inner, of: target, bytes: inline)
        }
    }

    private func addStored(_ target: CID, size: UInt64?) throws {
        let byteCount = size.flatMap { $0 <= ReadingLimits.maximumBlockByteCount ? Int($0) : nil }
        try add(
            Link(
                target: target, key: target.multihashKey32, byteCount: byteCount,
                parent: parentCount))
    }

    private func addByParent(_ cid: CID, parent: Int, isTarget: Bool) throws {
        record.removeAll(keepingCapacity: true)
        append(UInt64(parent))
        record.append(isTarget ? 1 : 0)
        cid.append(to: &record)
        try record.withUnsafeBytes(byParent.add)
    }

    private func append(_ word: UInt64) {
        withUnsafeBytes(of: word.bigEndian) { record.append(contentsOf: $0) }
    }

    private static func decode(_ record: UnsafeRawBufferPointer) throws -> Link {
        let digest = UnsafeRawBufferPointer(rebasing: record[..<32])
        let end = record.count - 8
        let word = UInt64(bigEndian: record.loadUnaligned(fromByteOffset: end, as: UInt64.self))
        let flagged = Int(word >> parentBitCount)
        let target =
            switch Form(rawValue: record[32]) {
            case .raw: CID(version: .v1, codec: .raw, hashFunction: .sha2_256, digest: digest)
            case .dagPB:
                CID(
                    version: flagged & 1 == 1 ? .v0 : .v1, codec: .dagPB, hashFunction: .sha2_256,
                    digest: digest)
            default: try CID(exactly: UnsafeRawBufferPointer(rebasing: record[33..<end]))
            }
        let size = largestSize - flagged >> 1
        return Link(
            target: target, key: Key32(bytes: digest), byteCount: size == largestSize ? nil : size,
            parent: Int(word % (1 << parentBitCount)))
    }
}

import Algorithms
import Multiformats
import ShardReading
import Spill

/// The sections of the inherited shards in a scratch file, sorted by key.
///
/// `@unchecked Sendable`: one task owns it, and waits whenever it passes it to a worker.
final class InheritedSections: @unchecked Sendable {
    struct Section {
        /// Counts the sections of all shards.
        let number: Int
        let shard: Int
        /// The file offset behind the section.
        let end: Int
        /// Of a plain section, or of an envelope's block; 0 if that is not known.
        let byteCount: Int
        let envelopeByteCount: Int?
    }

    /// Finds the sections of ascending keys with sequential reads.
    struct Cursor {
        fileprivate let sections: InheritedSections
        fileprivate let entries: SortedRunCursor
        fileprivate var last: (key: Key32, found: [Section])?

        mutating func sections(with key: Key32) throws -> [Section] {
            if let last, last.key == key { return last.found }
            var found: [Section] = []
            try InheritedSections.withBytes(of: key) { bytes in
                try entries.forEachEntry(withKey: bytes) { found.append(sections.decode($0)) }
            }
            last = (key, found)
            return found
        }
    }

    /// The key, the number above the length, and the end above the envelope's length.
    private static let layout = EntryLayout(entryByteCount: 48, keyByteCount: 32)
    private static let lengthBitCount = 22

    private let sorter: ExternalSorter
    private let file: any ScratchFile
    private var run: SortedRun
    /// The number of each shard's first section.
    private var shardStarts: [Int] = []
    private(set) var count = 0

    init(scratch: any ScratchSpace) throws {
        sorter = ExternalSorter(scratch: scratch, memoryByteLimit: 8 << 20)
        file = try scratch.makeFile()
        run = Self.emptyRun
    }

    func beginShard() { shardStarts.append(count) }

    func add(_ sections: [ListedSection]) throws {
        for section in sections {
            let byteCount =
                section.envelopeByteCount == nil ? section.byteCount : section.blockByteCount
            guard let first = Self.pack(count, byteCount ?? 0),
                let second = Self.pack(section.end, section.envelopeByteCount ?? 0)
            else { continue }
            let key = section.key
            let entry = (
                key.word0.bigEndian, key.word1.bigEndian, key.word2.bigEndian, key.word3.bigEndian,
                first.bigEndian, second.bigEndian
            )
            try withUnsafeBytes(of: entry) { try sorter.add($0) }
            count += 1
        }
    }

    /// Call it once, between the last shard and the first lookup.
    func sort() throws {
        var builder = SortedRunBuilder(
            layout: Self.layout, expectedEntryCount: count, byteOffset: 0)
        try sorter.forEachSorted { entry in
            _ = try file.append(entry)
            if let start = entry.baseAddress { builder.add(start) }
        }
        try file.endAppending()
        run = builder.makeRun()
    }

    /// Those of earlier shards first.
    func sections(with key: Key32) throws -> [Section] {
        var found: [Section] = []
        try Self.withBytes(of: key) { bytes in
            try run.forEachEntry(withKey: bytes, in: file) { found.append(decode($0)) }
        }
        return found
    }

    func makeCursor() throws -> Cursor {
        Cursor(sections: self, entries: try SortedRunCursor(run, in: file))
    }

    /// Frees the scratch space. Lookups find nothing afterwards.
    func discard() {
        run = Self.emptyRun
        file.discard(before: file.byteCount)
    }

    private static var emptyRun: SortedRun {
        SortedRunBuilder(layout: layout, expectedEntryCount: 0, byteOffset: 0).makeRun()
    }

    /// - Returns: `nil` if the length is beyond that of any block, so that the section is unusable.
    private static func pack(_ position: Int, _ length: Int) -> UInt64? {
        guard (0..<1 << lengthBitCount).contains(length) else { return nil }
        return UInt64(position) << lengthBitCount | UInt64(length)
    }

    private static func unpack(at word: UnsafeRawPointer) -> (position: Int, length: Int) {
        let bits = UInt64(bigEndian: word.loadUnaligned(as: UInt64.self))
        return (Int(bits >> lengthBitCount), Int(bits % (1 << lengthBitCount)))
    }

    private static func withBytes(of key: Key32, _ body: (UnsafeRawBufferPointer) throws -> Void)
        rethrows
    {
        let words = (
            key.word0.bigEndian, key.word1.bigEndian, key.word2.bigEndian, key.word3.bigEndian
        )
        try withUnsafeBytes(of: words, body)
    }

    private func decode(_ entry: UnsafeRawPointer) -> Section {
        let (number, byteCount) = Self.unpack(at: entry + 32)
        let (end, envelope) = Self.unpack(at: entry + 40)
        return Section(
            number: number, shard: shard(ofSection: number), end: end, byteCount: byteCount,
            envelopeByteCount: envelope == 0 ? nil : envelope)
    }

    /// The last shard that starts at or before the section.
    private func shard(ofSection number: Int) -> Int {
        max(0, shardStarts.partitioningIndex { $0 > number } - 1)
    }
}

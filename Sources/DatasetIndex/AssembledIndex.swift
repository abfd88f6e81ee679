import Multiformats

/// An index whose files were found without a root record that lists them (RFC 0018).
///
/// Only the first file names its root and shards. The others are matched by their length and by how
/// well they continue the previous file, which is evidence but no proof.
package struct AssembledIndex: Sendable {
    /// The entries or fan-out slots around a boundary may be this many average steps apart.
    private static let spanLimit: UInt64 = 64

    package let shards: Set<CID>
    package private(set) var parts: [IndexPart]
    private let header: IndexHeader

    package var root: Key32 { header.root }
    package var entryCount: Int { header.entryCount }

    /// Every index that has all of its files, each without an equally good alternative.
    ///
    /// - Parameter found: One for each replica.
    package static func all(from found: [IndexPart]) -> [AssembledIndex] {
        // A corrupt replica has other samples than the rest.
        let counts = Dictionary(found.map { ($0, 1) }, uniquingKeysWith: +)
        let distinct = Dictionary(found.map { ($0.file, $0) }) { first, second in
            let ranks = [first, second].map { (counts[$0] ?? 0, $0.byteCount, $0.fileByteCount) }
            return ranks[0] < ranks[1] ? second : first
        }
        let byOffset = Dictionary(
            grouping: distinct.values.sorted { $0.file < $1.file }, by: \.offset)
        let firstFiles = byOffset[0] ?? []
        let clear = firstFiles.map { AssembledIndex($0, among: byOffset) }
        // A short last file may have no evidence. The files that other indexes took break the tie.
        let taken = Set(clear.flatMap { $0?.parts.map(\.file) ?? [] })
        let rest = byOffset.mapValues { $0.filter { !taken.contains($0.file) } }
        return zip(firstFiles, clear).compactMap { $1 ?? AssembledIndex($0, among: rest) }
    }

    private init?(_ first: IndexPart, among byOffset: [Int: [IndexPart]]) {
        // A file with an invalid header or shard table starts no index.
        guard let header = try? IndexHeader(startOf: first.head),
            first.head.count >= header.entriesOffset, first.byteCount <= header.indexByteCount,
            let table = try? stride(
                from: IndexHeader.byteCount, to: header.entriesOffset,
                by: IndexHeader.shardByteCount
            ).map({ try CID(bytes: Array(first.head[$0..<$0 + IndexHeader.shardByteCount])) })
        else { return nil }
        (self.header, shards, parts) = (header, Set(table), [first])
        let keys = Set(
            Self.words(
                in: first.head, at: 0, from: header.entriesOffset, to: header.fanOutOffset,
                by: IndexEntry.byteCount))
        for offset in stride(from: first.byteCount, to: header.indexByteCount, by: first.byteCount)
        {
            let byteCount = min(first.byteCount, header.indexByteCount - offset)
            let ranked = (byOffset[offset] ?? []).filter { $0.byteCount == byteCount }
                .compactMap { part in distance(to: part, firstKeys: keys).map { (part, $0) } }
                .sorted { $0.1.lexicographicallyPrecedes($1.1) }
            guard let best = ranked.first, ranked.dropFirst().first?.1 != best.1 else { return nil }
            parts.append(best.0)
        }
    }

    /// Lower is better; `nil` if the part cannot follow the last one.
    private func distance(to next: IndexPart, firstKeys: Set<UInt64>) -> [UInt64]? {
        let tail = parts.last?.tail ?? []
        let (bytes, start) = (tail + next.head, next.offset - tail.count)
        let keys = Self.words(
            in: bytes, at: start, from: header.entriesOffset, to: header.fanOutOffset,
            by: IndexEntry.byteCount)
        let slots = Self.words(
            in: bytes, at: start, from: header.fanOutOffset, to: header.skeletonOffset, by: 8)
        let keyStep = UInt64.max / UInt64(max(1, entryCount))
        guard let keySpan = Self.span(of: keys), keySpan / Self.spanLimit <= keyStep,
            let slotSpan = Self.span(of: slots), slots.last ?? 0 <= entryCount,
            slotSpan <= Self.spanLimit * UInt64(slots.count + 4)
        else { return nil }
        // Of two files that continue the keys, the right one has the lower first key.
        let previousCount = Self.words(
            in: tail, at: start, from: header.entriesOffset, to: header.fanOutOffset,
            by: IndexEntry.byteCount
        ).count
        let linkCount = next.links.count(where: firstKeys.contains)
        return [.max - UInt64(linkCount), keys.dropFirst(previousCount).first ?? 0, slotSpan]
    }

    /// `nil` unless the values are in ascending order.
    private static func span(of values: [UInt64]) -> UInt64? {
        values == values.sorted() ? (values.last ?? 0) - (values.first ?? 0) : nil
    }

    /// The first word of each record of a section that some bytes of the index include.
    ///
    /// - Parameter offset: The position of `bytes` in the index.
    private static func words(
        in bytes: [UInt8], at offset: Int, from start: Int, to end: Int, by width: Int
    ) -> [UInt64] {
        let first = start + max(0, offset - start + width - 1) / width * width
        return bytes.withUnsafeBytes { bytes in
            stride(from: first, to: min(end, offset + bytes.count - 7), by: width).map {
                UnsafeRawBufferPointer(rebasing: bytes[($0 - offset)...]).word(at: 0)
            }
        }
    }
}

import NIOCore
import ShardPlanner

/// The last resort for a block that is corrupt in every choice of files, but in different sectors.
extension ShardReader {
    private static let sectorByteCount: Int = 4096
    /// Each combination costs one hash of the block.
    private static let combinationLimit: Int = 256

    /// The parts of a range that come from the same sector of each file.
    private struct Column {
        /// Relative to the start of the range.
        var parts: [Range<Int>]
        /// Readings of the whole range, no two of which are equal in these parts.
        var readings: [ByteBuffer] = []

        mutating func addIfDistinct(_ reading: ByteBuffer) {
            let isKnown = readings.contains { known in
                parts.allSatisfy { known.view(of: $0) == reading.view(of: $0) }
            }
            if !isKnown { readings.append(reading) }
        }
    }

    /// Tries each combination of the sectors in which the readings of a range differ.
    ///
    /// - Parameter check: Returns the content if the bytes are intact.
    func combineSectors(
        of wanted: ShardRange, at placement: Placement,
        check: (Fetched) async throws -> ByteBuffer?
    ) async throws -> ByteBuffer? {
        var placement = placement
        placement.conditions.excluded = []
        let readings = try await readingsWithoutCorruptFiles(of: wanted, at: placement)
        guard readings.count > 1, let route = placement.routes[wanted.shard] else { return nil }
        var differing: [Column] = []
        var combinationCount = 1
        for var column in Self.columns(of: wanted.range, on: route) {
            for reading in readings { column.addIfDistinct(reading.bytes) }
            if column.readings.count > 1 { differing.append(column) }
            combinationCount *= column.readings.count
            guard combinationCount <= Self.combinationLimit else { return nil }
        }
        var bytes = readings[0].bytes
        for combination in 0..<combinationCount {
            var rest = combination
            for column in differing {
                let chosen = column.readings[rest % column.readings.count]
                rest /= column.readings.count
                for part in column.parts {
                    bytes.setBytes(chosen.view(of: part), at: bytes.readerIndex + part.lowerBound)
                }
            }
            let combined = Fetched(bytes: bytes, files: readings.flatMap(\.files), cached: nil)
            if let content = try await check(combined) { return content }
        }
        return nil
    }

    /// Each reading leaves out as many corrupt files as it can, and each file is left out once.
    private func readingsWithoutCorruptFiles(of wanted: ShardRange, at placement: Placement)
        async throws -> [Fetched]
    {
        guard let sources = placement.shards[wanted.shard] else { return [] }
        func read(without files: Set<StoredFile>) async throws -> Fetched? {
            var placement = placement
            placement.conditions.excluded = files
            guard case .success(let fetched) = try await fetch([wanted], at: placement)[0] else {
                return nil
            }
            return fetched
        }
        var readings: [Fetched] = []
        var excluded: Set<StoredFile> = []
        for file in sources.files.filter(sources.corruptFiles.contains) {
            if !excluded.isEmpty, let better = try await read(without: excluded.union([file])) {
                excluded.insert(file)
                readings[readings.count - 1] = better
            } else if let next = try await read(without: [file]) {
                excluded = [file]
                readings.append(next)
            }
        }
        return readings
    }

    private static func columns(of range: Range<Int>, on route: ShardRoute) -> [Column] {
        let fileRanges: [Range<Int>] =
            switch route {
            case .replica: [range]
            case .fragments(let layout, _): layout.pieces(of: range).map(\.fileRange)
            }
        var partsBySector: [Int: [Range<Int>]] = [:]
        var position = 0
        for var rest in fileRanges {
            while let offset = rest.first {
                let count = min(sectorByteCount - offset % sectorByteCount, rest.count)
                partsBySector[offset / sectorByteCount, default: []].append(
                    position..<position + count)
                position += count
                rest = rest.dropFirst(count)
            }
        }
        return partsBySector.values.map { Column(parts: $0) }
    }
}

extension ByteBuffer {
    fileprivate func view(of range: Range<Int>) -> ByteBufferView {
        readableBytesView.dropFirst(range.lowerBound).prefix(range.count)
    }
}

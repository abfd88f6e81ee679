import Multiformats
import NIOCore
import Pinset
import Synchronization

/// Reads files in aligned windows and keeps the recent ones, so that the retries and the decoding
/// of a damaged shard read no byte twice.
final class FileWindows: Sendable {
    private struct Window: Hashable {
        let file: StoredFile
        let number: Int
    }

    private static let byteCount = 512 << 10

    /// `nil` for a window that its holder cannot read as a whole.
    private let recent = SharedCache<Window, ByteBuffer?>(capacity: 64 << 20)
    /// A hedged read uses the windows concurrently.
    private let absent = Mutex<Set<StoredFile>>([])
    private let outages = Atomic(0)

    /// How often a holder has not responded. A failed read proves nothing if this has changed.
    var outageCount: Int { outages.load(ordering: .relaxed) }

    /// Reads of these files fail without a request.
    func skip(_ files: Set<StoredFile>) { absent.withLock { $0.formUnion(files) } }

    func read(
        _ parts: [FileRange], at placement: ShardReader.Placement, with files: FileRangeReader
    )
        async throws -> [FileRangeReader.Outcome]
    {
        let absent = absent.withLock { $0 }
        try await load(parts.filter { !absent.contains($0.file) }, at: placement, with: files)
        var outcomes: [FileRangeReader.Outcome] = []
        for part in parts {
            if absent.contains(part.file) {
                outcomes.append(.unreadable)
            } else if let bytes = bytes(of: part) {
                outcomes.append(.read(bytes, nil))
            } else {
                // A bad sector or the end of a truncated file may lie elsewhere in the window.
                outcomes += try await counting(files.read([part], from: placement.holders))
            }
        }
        return outcomes
    }

    private func load(
        _ parts: [FileRange], at placement: ShardReader.Placement, with files: FileRangeReader
    ) async throws {
        let missing = Array(Set(parts.flatMap(Self.windows)).filter { recent[$0] == nil })
        guard !missing.isEmpty else { return }
        let ranges = missing.map { window in
            let length = placement.shards.values.lazy.compactMap { $0.byteCount(of: window.file) }
            let range = window.number * Self.byteCount..<(window.number + 1) * Self.byteCount
            return FileRange(file: window.file, range: range.clamped(to: 0..<(length.first ?? 0)))
        }
        let outcomes = try await counting(files.read(ranges, from: placement.holders))
        for (window, outcome) in zip(missing, outcomes) {
            switch outcome {
            case .read(let bytes, _): recent.insert(bytes, for: window, cost: Self.byteCount)
            case .unreadable: recent.insert(nil, for: window, cost: 256)
            case .unreachable: break
            }
        }
    }

    private func bytes(of part: FileRange) -> ByteBuffer? {
        var joined = ByteBuffer()
        for window in Self.windows(of: part) {
            let start = window.number * Self.byteCount
            let wanted = part.range.clamped(to: start..<start + Self.byteCount)
            guard let bytes = recent[window] ?? nil,
                let slice = bytes.getSlice(
                    at: bytes.readerIndex + wanted.lowerBound - start, length: wanted.count)
            else { return nil }
            if wanted == part.range { return slice }
            joined.writeImmutableBuffer(slice)
        }
        return joined
    }

    private func counting(_ outcomes: [FileRangeReader.Outcome]) -> [FileRangeReader.Outcome] {
        for case .unreachable in outcomes { outages.add(1, ordering: .relaxed) }
        return outcomes
    }

    private static func windows(of part: FileRange) -> [Window] {
        guard let last = part.range.last else { return [] }
        return (part.range.lowerBound / byteCount...last / byteCount).map {
            Window(file: part.file, number: $0)
        }
    }
}

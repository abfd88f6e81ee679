import ShardPlanner

/// The files that a read of a shard uses, and how their bytes map to those of the shard.
enum ShardRoute: Equatable, Sendable {
    case replica(StoredFile)
    /// At most k fragments, by number.
    case fragments(FragmentLayout, [Int: StoredFile])

    var files: [StoredFile] {
        switch self {
        case .replica(let file): [file]
        case .fragments(_, let files): files.sorted { $0.key < $1.key }.map(\.value)
        }
    }

    /// What to read for a range of the shard file, or `nil` if there are too few fragments.
    func parts(of range: Range<Int>) -> [FileRange]? {
        switch self {
        case .replica(let file):
            return [FileRange(file: file, range: range)]
        case .fragments(let layout, let fragments):
            var parts: [FileRange] = []
            for piece in layout.pieces(of: range) {
                if let file = fragments[piece.fragment] {
                    parts.append(FileRange(file: file, range: piece.fileRange))
                } else if fragments.count == layout.dataCount {
                    parts += files.map { FileRange(file: $0, range: piece.fileRange) }
                } else {
                    return nil
                }
            }
            return parts
        }
    }
}

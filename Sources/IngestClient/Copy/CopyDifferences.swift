import Multiformats
import Synchronization

/// A path at which a local copy is not like the stored tree.
package struct CopyDifference: Equatable, Sendable {
    package enum Kind: UInt8, Sendable {
        /// Only the stored tree has an entry of this type.
        case missing
        /// Only the copy has an entry of this type.
        case extra
        case content
        /// The stored mode or time.
        case attributes
    }

    package let path: [[UInt8]]
    package let kind: Kind
    package let isDirectory: Bool
}

/// The result of a comparison. It need not fit in memory.
package final class CopyDifferences: Sendable {
    private let log = PathLog()
    private let omitsFinalChanges = Atomic(false)

    /// Drops what an update does only if it may delete.
    func omitFinalChanges() { omitsFinalChanges.store(true, ordering: .relaxed) }

    /// - Parameter isFinal: An update makes this change with its deletions.
    func add(
        _ kind: CopyDifference.Kind, _ path: [[UInt8]], isDirectory: Bool, isFinal: Bool = false
    ) throws {
        try log.add(path, [kind.rawValue, isDirectory ? 1 : 0, isFinal ? 1 : 0])
    }

    /// Passes on the differences, sorted by path. Call it once.
    package func replay(_ body: (CopyDifference) throws -> Void) throws {
        try log.replay { path, cursor in
            guard let kind = CopyDifference.Kind(rawValue: try cursor.byte()) else {
                throw ByteCursorError()
            }
            let (isDirectory, isFinal) = (try cursor.byte() == 1, try cursor.byte() == 1)
            if isFinal, omitsFinalChanges.load(ordering: .relaxed) { return }
            try body(CopyDifference(path: path, kind: kind, isDirectory: isDirectory))
        }
    }
}

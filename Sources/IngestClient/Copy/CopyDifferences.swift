import Multiformats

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

    func add(_ kind: CopyDifference.Kind, _ path: [[UInt8]], isDirectory: Bool) throws {
        try log.add(path, [kind.rawValue, isDirectory ? 1 : 0])
    }

    /// Passes on the differences, sorted by path. Call it once.
    package func replay(_ body: (CopyDifference) throws -> Void) throws {
        try log.replay { path, cursor in
            guard let kind = CopyDifference.Kind(rawValue: try cursor.byte()) else {
                throw ByteCursorError()
            }
            try body(CopyDifference(path: path, kind: kind, isDirectory: cursor.byte() == 1))
        }
    }
}

import Multiformats
import PathAttributes

/// When a path last changed, and what is stored about it besides its content.
package struct PathRecord: Equatable, Sendable {
    /// A time that is further ahead of the clocks than this many milliseconds is wrong.
    package static let clockTolerance: Int64 = 15 * 60_000

    /// Milliseconds since 1970.
    package var time: Int64
    package var attributes: [String: String]

    package init(time: Int64, attributes: [String: String] = [:]) {
        self.time = time
        self.attributes = attributes
    }

    /// For the same content with another mode or time, which the next import has to compare again.
    package func attributes(movedFrom old: TreeEntry, to new: TreeEntry) -> [String: String] {
        attributes.filter { $0.key != AttributeKey.importStamp.rawValue || old.cid == new.cid }
    }
}

/// The records of the paths of one version.
package protocol AttributeSource: Sendable {
    /// False if it has only times.
    var hasAttributes: Bool { get }

    /// - Parameter file: The content at the path; `nil` for a directory.
    func record(at path: EditPath, file: CID?) async throws -> PathRecord
}

/// A record is the source in which every path has that record.
extension PathRecord: AttributeSource {
    package var hasAttributes: Bool { !attributes.isEmpty }

    package func record(at path: EditPath, file: CID?) -> PathRecord { self }
}

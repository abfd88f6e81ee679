import Importer

/// A valid path below the root of a dataset.
///
/// Paths sort by their names, so a directory is directly followed by its subtree.
package struct EditPath: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// Each name preceded by a zero byte, which makes the byte order the order of paths.
    let key: [UInt8]

    package static let root = EditPath(key: [])

    init(key: [UInt8]) { self.key = key }

    /// - Throws: `invalidName`, or `limit` for a path that an import would refuse.
    package init(components: [[UInt8]]) throws(EditError) {
        if let name = components.first(where: { !DirectoryEntry.isPathComponent($0) }) {
            throw .invalidName(name)
        }
        do { _ = try ImportPath(components: components) } catch { throw .limit(error) }
        var key: [UInt8] = []
        for name in components {
            key.append(0)
            key += name
        }
        self.key = key
    }

    /// Splits at slashes, and ignores leading, trailing and repeated ones.
    package init(parsing text: [UInt8]) throws(EditError) {
        try self.init(components: text.split(separator: .slash).map(Array.init))
    }

    package init(parsing text: String) throws(EditError) {
        try self.init(parsing: Array(text.utf8))
    }

    package var isRoot: Bool { key.isEmpty }
    package var components: [[UInt8]] { key.split(separator: 0).map(Array.init) }
    /// The names with "/" between them.
    package var joined: [UInt8] { key.dropFirst().map { $0 == 0 ? .slash : $0 } }
    package var description: String { String(decoding: joined, as: UTF8.self) }

    /// The number of names.
    var depth: Int { key.count { $0 == 0 } }
    /// The last name; empty for the root.
    package var name: [UInt8] { key.lastIndex(of: 0).map { Array(key[($0 + 1)...]) } ?? [] }
    package var parent: EditPath? { key.lastIndex(of: 0).map { EditPath(key: Array(key[..<$0])) } }

    /// The directories above, from the root down.
    package var ancestors: [EditPath] {
        key.indices.filter { key[$0] == 0 }.map { EditPath(key: Array(key[..<$0])) }
    }

    package func appending(_ name: [UInt8]) throws(EditError) -> EditPath {
        // A path this short is within every limit, so the earlier names need no second check.
        if key.count + name.count < ImportPath.maximumDepth, DirectoryEntry.isPathComponent(name) {
            return child(name)
        }
        return try EditPath(components: components + [name])
    }

    /// Whether `other` is this path or below it.
    package func contains(_ other: EditPath) -> Bool {
        other.key.starts(with: key) && (other.key.count == key.count || other.key[key.count] == 0)
    }

    package static func < (left: EditPath, right: EditPath) -> Bool {
        left.key.precedes(right.key)
    }

    /// This path after one that contains it has moved; `nil` if it then exceeds the limits.
    package func moved(from: EditPath, to: EditPath) -> EditPath? {
        let moved = EditPath(key: to.key + key.dropFirst(from.key.count))
        return from == to ? moved : try? EditPath(components: moved.components)
    }

    /// Appends a name without validating it.
    func child(_ name: [UInt8]) -> EditPath { EditPath(key: key + [0] + name) }

    /// The name of the child that contains `descendant`, or `nil` if that is not below this path.
    func childName(toward descendant: EditPath) -> [UInt8]? {
        guard descendant.key.count > key.count, contains(descendant) else { return nil }
        return Array(descendant.key[(key.count + 1)...].prefix { $0 != 0 })
    }
}

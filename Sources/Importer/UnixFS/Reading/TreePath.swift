import Multiformats

/// The position of a recursive directory walk. It bounds the memory of the open directories.
package struct TreePath: Sendable {
    private static let maximumDepth = 2048
    private static let maximumOpenByteCount = 32 << 20

    /// Names joined with "/".
    package private(set) var bytes: [UInt8]
    private var depth = 0
    private var openByteCount = 0

    package init(_ names: [[UInt8]]) {
        bytes = Array(names.joined(separator: [UInt8(ascii: "/")]))
    }

    /// - Parameter directoryByteCount: The length of the block that lists the entry.
    package func appending(_ entry: DirectoryEntry, directoryByteCount: Int) throws(DAGReadError)
        -> TreePath
    {
        var child = self
        if !bytes.isEmpty { child.bytes.append(UInt8(ascii: "/")) }
        child.bytes += entry.name
        child.depth += 1
        child.openByteCount += directoryByteCount + child.bytes.count
        guard child.depth <= Self.maximumDepth, child.openByteCount <= Self.maximumOpenByteCount
        else {
            throw .tooDeep(entry.cid, limit: depth)
        }
        return child
    }
}

import Importer

/// One page of keys in byte order.
package struct KeyPage: Equatable, Sendable {
    package enum Item: Equatable, Sendable {
        case object(ViewEntry)
        case commonPrefix([UInt8])

        package var key: [UInt8] {
            switch self {
            case .object(let entry): entry.key
            case .commonPrefix(let prefix): prefix
            }
        }
    }

    package var items: [Item] = []
    /// Whether more items follow the last one.
    package var isTruncated = false
}

extension DraftView {
    /// Lists keys as S3 does. The cost of a page does not depend on its position, once each HAMT on
    /// the way has been sorted and its removed names have been passed once.
    ///
    /// - Parameters:
    ///   - delimiter: Keys that contain it after `prefix` are grouped. Empty for no grouping.
    ///   - after: Only greater keys and common prefixes are returned.
    ///   - isMarker: Whether a directory is also an object. An empty directory always is.
    package func list(
        prefix: [UInt8], delimiter: [UInt8], after: [UInt8], limit: Int,
        isMarker: (ViewEntry) async throws -> Bool = { $0.isExplicit }
    ) async throws -> KeyPage {
        let range = KeyRange(prefix: prefix, delimiter: delimiter)
        var page = KeyPage()
        guard let names = range.directoryNames, let start = range.start(after: after) else {
            return page
        }
        let directory = try await rootNode().descendant(names)
        guard let entry = try await directory.resolve(), entry.kind == .directory else {
            return page
        }
        let base = entry.key
        let counter = PathCounter(reader)
        func makeCursor(from start: [UInt8]) async throws -> KeyCursor {
            try await KeyCursor(
                directory, from: Array(start.dropFirst(base.count)), counter: counter)
        }
        var cursor = try await makeCursor(from: start)
        var own =
            start == base && !base.isEmpty ? ChildCursor.Child(node: directory, entry: entry) : nil
        while !page.isTruncated {
            var next = own.take()
            if next == nil { next = try await cursor.next() }
            guard let next, case let key = next.entry.key, key.starts(with: prefix) else { break }
            if next.entry.kind == .directory, key == base || delimiter != [.slash] {
                if key != base { cursor.enter(next.node) }
                if try await !isMarker(next.entry), try await next.node.hasEntries() { continue }
            }
            let common = range.commonPrefix(of: key)
            page.isTruncated = page.items.count >= limit
            if !page.isTruncated {
                page.items.append(common.map { .commonPrefix($0) } ?? .object(next.entry))
            }
            if let common, delimiter != [.slash] {
                guard let start = range.start(after: common) else { break }
                cursor = try await makeCursor(from: start)
            }
        }
        return page
    }

    /// Whether a listing returns a directory's own key. It usually sorts no HAMT.
    package func isObject(_ directory: ViewEntry, isMarker: (ViewEntry) async throws -> Bool)
        async throws -> Bool
    {
        guard !directory.path.isRoot else { return false }
        if try await isMarker(directory) { return true }
        return try await !node(at: directory.path).hasEntries()
    }
}

private struct KeyRange {
    let prefix: [UInt8]
    let delimiter: [UInt8]

    /// The directory that contains all keys; `nil` if no path has the prefix.
    var directoryNames: [[UInt8]]? {
        let parts = prefix.split(separator: .slash, omittingEmptySubsequences: false)
        guard parts.count <= ImportPath.maximumDepth + 1 else { return nil }
        let names = parts.dropLast().map(Array.init)
        return names.allSatisfy(DirectoryEntry.isPathComponent) ? names : nil
    }

    func commonPrefix(of key: [UInt8]) -> [UInt8]? {
        guard !delimiter.isEmpty, key.starts(with: prefix) else { return nil }
        let start = (prefix.count..<key.count).first { key[$0...].starts(with: delimiter) }
        return start.map { Array(key[..<($0 + delimiter.count)]) }
    }

    /// The least key of the items that follow `item`; `nil` if none can.
    func start(after item: [UInt8]) -> [UInt8]? {
        var start = item + [0]
        if let common = commonPrefix(of: item) {
            guard let last = common.lastIndex(where: { $0 < .max }) else { return nil }
            start = common[..<last] + [common[last] + 1]
        }
        if start.precedes(prefix) { return prefix }
        return start.starts(with: prefix) ? start : nil
    }
}

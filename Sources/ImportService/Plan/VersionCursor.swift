import DatasetEditing

/// Looks up ascending paths in a version. It steps through the version while the paths are close, and
/// otherwise finds them from the root, so that a small import does not pay for a large dataset.
struct VersionCursor {
    /// For up to so many paths, even the first step can cost more than all lookups.
    private static let fewPathCount = 256

    /// The files and directories at and below the scope.
    var entries: ChangeCursor
    private let view: DraftView
    private let stepLimit: Int

    init(_ view: DraftView, scope: EditPath, pathCount: Int) async throws {
        let hasScope = try await view.root != nil ? view.entry(at: scope) != nil : false
        entries = ChangeCursor(hasScope ? view.flatten(scope, to: scope, time: 0) : nil)
        (self.view, stepLimit) = (view, hasScope && pathCount <= Self.fewPathCount ? 0 : 32)
    }

    /// The entry at a path, or else a file above it.
    mutating func find(_ path: EditPath) async throws -> PathChange? {
        for _ in 0..<stepLimit {
            guard let entry = try await entries.peek(), entry.path <= path else { return nil }
            if entry.path == path || entry.isFile && entry.path.contains(path) { return entry }
            entries.advance()
        }
        for depth in (0...path.components.count).reversed() {
            let above = try EditPath(components: Array(path.components[..<depth]))
            guard let found = try await view.entry(at: above) else { continue }
            guard above == path || found.kind != .directory else { return nil }
            var source = view.flatten(above, to: above, time: 0)
            return try await source.next()
        }
        return nil
    }
}

extension PathChange {
    var isFile: Bool { if case .put = action { true } else { false } }
}

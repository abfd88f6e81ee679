/// Adds further rows at and below each path that `ChangedPaths` dates.
package struct ExpandedRows: ChangeSource {
    private var paths: any ChangeSource
    private let rows: @Sendable (EditPath) -> any ChangeSource
    private var current = ChangeMerge([])

    package init(
        _ paths: any ChangeSource, with rows: @escaping @Sendable (EditPath) -> any ChangeSource
    ) {
        self.paths = paths
        self.rows = rows
    }

    package mutating func next() async throws -> PathChange? {
        if let row = try await current.next() { return row }
        guard let change = try await paths.next() else { return nil }
        guard change.action != .remove else { return change }
        current = ChangeMerge([ChangeBatch([change]).source, rows(change.path)])
        return try await current.next()
    }
}

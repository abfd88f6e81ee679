/// The changes of another source, each replaced or omitted. The paths must keep their order.
package struct MappedChanges: ChangeSource {
    private var changes: any ChangeSource
    private let transform: @Sendable (PathChange) async throws -> PathChange?

    package init(
        _ changes: any ChangeSource,
        _ transform: @escaping @Sendable (PathChange) async throws -> PathChange?
    ) {
        self.changes = changes
        self.transform = transform
    }

    package mutating func next() async throws -> PathChange? {
        while let change = try await changes.next() {
            if let mapped = try await transform(change) { return mapped }
        }
        return nil
    }
}

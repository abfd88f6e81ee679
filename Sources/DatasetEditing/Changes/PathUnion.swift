/// The paths of two sources in order, with the change that each source has there.
package struct PathUnion: Sendable {
    private var sources: [(any ChangeSource)?]
    private var heads: [PathChange?] = [nil, nil]

    package init(_ first: any ChangeSource, _ second: any ChangeSource) {
        sources = [first, second]
    }

    package mutating func next() async throws -> (
        path: EditPath, first: PathChange?, second: PathChange?
    )? {
        for index in heads.indices where heads[index] == nil {
            heads[index] = try await sources[index]?.next()
            if heads[index] == nil { sources[index] = nil }
        }
        guard let path = heads.compactMap({ $0?.path }).min() else { return nil }
        let found = heads.indices.map { heads[$0]?.path == path ? heads[$0].take() : nil }
        return (path, found[0], found[1])
    }
}

extension ChangeSource {
    /// The same changes, or `nil` if there are none.
    package func nonEmpty() async throws -> (any ChangeSource)? {
        var rest = self
        guard let first = try await rest.next() else { return nil }
        return Prefixed(first: first, rest: rest)
    }
}

private struct Prefixed: ChangeSource {
    var first: PathChange?
    var rest: any ChangeSource

    mutating func next() async throws -> PathChange? {
        if let change = first.take() { return change }
        return try await rest.next()
    }
}

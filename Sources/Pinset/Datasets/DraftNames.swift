/// The names of a dataset's drafts, including internal ones. Copying them takes constant time.
package struct DraftNames: Sendable {
    let names: SortedSet<String>

    package func count(withPrefix prefix: String) -> Int {
        names.distance(
            from: names.elements { $0 < prefix },
            to: names.elements { $0 < prefix || $0.hasPrefix(prefix) })
    }

    /// Ascending.
    package func all(withPrefix prefix: String) -> [String] {
        names.elements { $0 < prefix }.prefix { $0.hasPrefix(prefix) }
    }

    /// Takes constant time if no draft has been added or removed since `other` was copied.
    /// Otherwise the result may be `false` for equal names.
    package func isUnchanged(since other: DraftNames) -> Bool { names.hasSameRuns(as: other.names) }
}

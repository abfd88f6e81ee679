extension Collection {
    /// The shortest prefix whose sizes total at least `limit`, or the whole collection.
    package func prefix(reaching limit: Int, size: (Element) -> Int) -> SubSequence {
        var total = 0
        return prefix { element in
            defer { total += size(element) }
            return total < limit
        }
    }
}

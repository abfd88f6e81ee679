/// Selects adjacent items to merge by size tier, like Lucene's `LogMergePolicy`.
///
/// Of n units, O(log n) items then remain, and each unit is rewritten O(log n) times.
struct SizeTiers {
    /// Items of one tier that make a merge, and the ratio between the sizes of two tiers.
    let fanIn: Int
    /// The most items in a merge.
    let itemLimit: Int

    /// The groups to merge, given the sizes of all items from oldest to newest.
    ///
    /// A group ends with the last item of the highest tier, and the next group is found in the
    /// rest. Tiers thus descend from group to group, and each group stays below `fanIn` items.
    func groups(ofSizes sizes: [Int]) -> [Range<Int>] {
        let tiers = sizes.map { size in
            sequence(first: size) { $0 < fanIn ? nil : $0 / fanIn }.count { _ in true }
        }
        var (start, found) = (0, [Range<Int>]())
        while let highest = tiers[start...].max(), let last = tiers.lastIndex(of: highest) {
            if last + 1 - start >= fanIn { found.append(start..<min(last + 1, start + itemLimit)) }
            start = last + 1
        }
        return found
    }
}

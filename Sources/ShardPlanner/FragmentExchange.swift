/// Finds the cheapest choice of one copy of each fragment (RFC 0049).
///
/// A single replacement may only move the crowding to another host. This therefore follows chains
/// of replacements, in which each host that gains a fragment passes another one on.
struct FragmentExchange {
    typealias File = PlacementRule.File

    /// Every copy that may be chosen.
    let files: [File]
    var goal: ToleranceGoal?

    /// - Parameter choice: One of `files` for each fragment number.
    func cheapest(from choice: [File]) -> [File] {
        var best = choice
        while let cheaper = improved(best) { best = cheaper }
        return best.sorted { $0.site.peer < $1.site.peer }
    }

    private func improved(_ choice: [File]) -> [File]? {
        let cost = PlacementCost(of: choice, toward: goal)
        var tried: Set<Machine> = []
        for file in choice where tried.insert(file.site.machine).inserted {
            if let cheaper = chain(from: file.site.machine, in: choice, below: cost) {
                return cheaper
            }
        }
        return nil
    }

    /// A cheaper choice with one fragment fewer on `start`, found breadth first.
    private func chain(from start: Machine, in choice: [File], below cost: PlacementCost) -> [File]?
    {
        var reached: Set<Machine> = [start]
        var queue: ArraySlice<(Machine, [File])> = [(start, choice)]
        while let (host, current) = queue.popFirst() {
            for index in current.indices where current[index].site.machine == host {
                for copy in files where copy.number == current[index].number {
                    guard reached.insert(copy.site.machine).inserted else { continue }
                    var next = current
                    next[index] = copy
                    if PlacementCost(of: next, toward: goal) < cost { return next }
                    queue.append((copy.site.machine, next))
                }
            }
        }
        return nil
    }
}

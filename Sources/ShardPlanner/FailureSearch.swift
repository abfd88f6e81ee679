/// The stored files of one form of a shard: its replicas, or the fragments of one code.
package struct StoredForm: Equatable, Sendable {
    /// `nil` for replicas.
    package let scheme: ErasureScheme?
    package var files: [PlacementRule.File]

    package init(scheme: ErasureScheme?, files: [PlacementRule.File]) {
        self.scheme = scheme
        self.files = files
    }

    var dataCount: Int { scheme?.dataCount ?? 1 }
    var distinctCount: Int { Set(files.map(\.number)).count }
}

/// Finds the fewest domains whose failure leaves no form of a shard readable.
///
/// If a fragment has several copies, or a shard several forms, the fullest domains need not be the
/// worst ones. This is therefore a branch-and-bound search.
struct FailureSearch {
    private struct Form {
        /// For each fragment that is still readable, the working domains that hold it.
        var fragments: [[Int]]
        let dataCount: Int
    }

    /// Only wide codes with many duplicates exceed it. The result is then too low, never too high.
    private static let stepLimit = 4096
    /// The weight of a fragment, which is divided among its domains.
    private static let fragmentWeight = 5040

    private let forms: [Form]
    private let domainCount: Int
    private var stepCount = 0

    init<Domain: Hashable>(_ stored: [StoredForm], by domain: (Site) -> Domain) {
        var numbers: [Domain: Int] = [:]
        forms = stored.map { form in
            var fragments: [Int: Set<Int>] = [:]
            for file in form.files {
                let number = numbers[domain(file.site)] ?? numbers.count
                numbers[domain(file.site)] = number
                fragments[file.number, default: []].insert(number)
            }
            return Form(fragments: fragments.values.map { $0.sorted() }, dataCount: form.dataCount)
        }
        domainCount = numbers.count
    }

    mutating func fatalLossCount() -> Int {
        (0..<domainCount).first { isFatal(losing: $0, of: forms, sparing: []) } ?? domainCount
    }

    /// Whether the failure of some `count` domains outside `spared` makes all forms unreadable.
    private mutating func isFatal(losing count: Int, of forms: [Form], sparing spared: Set<Int>)
        -> Bool
    {
        stepCount += 1
        let readable = forms.filter { $0.fragments.count >= $0.dataCount }
        guard !readable.isEmpty, stepCount <= Self.stepLimit else { return true }
        var heaviest = 0
        for form in readable {
            let weights = weights(in: form, losing: count, sparing: spared)
            let needed = (form.fragments.count - form.dataCount + 1) * Self.fragmentWeight
            guard weights.sorted(by: >).prefix(count).reduce(0, +) >= needed else { return false }
            heaviest = weights.indices.max { weights[$0] < weights[$1] } ?? 0
        }
        let remaining = readable.map { form in
            let fragments = form.fragments.map { $0.filter { $0 != heaviest } }
            return Form(fragments: fragments.filter { !$0.isEmpty }, dataCount: form.dataCount)
        }
        return isFatal(losing: count - 1, of: remaining, sparing: spared)
            || isFatal(losing: count, of: readable, sparing: spared.union([heaviest]))
    }

    /// By domain. Some domains together destroy no more fragments than their weights add up to.
    private func weights(in form: Form, losing count: Int, sparing spared: Set<Int>) -> [Int] {
        var weights = [Int](repeating: 0, count: domainCount)
        for domains in form.fragments
        where domains.count <= count && spared.isDisjoint(with: domains) {
            let share = (Self.fragmentWeight - 1) / domains.count + 1
            for domain in domains { weights[domain] += share }
        }
        return weights
    }
}

import Algorithms

/// An ordered set, stored in short runs so that an insertion moves a bounded number of elements.
struct SortedSet<Element: Comparable & Sendable>: Sequence, Sendable {
    struct Iterator: IteratorProtocol, Sequence {
        fileprivate let runs: [[Element]]
        fileprivate var run: Int
        fileprivate var offset: Int

        mutating func next() -> Element? {
            guard run < runs.count else { return nil }
            let element = runs[run][offset]
            offset += 1
            if offset == runs[run].count { (run, offset) = (run + 1, 0) }
            return element
        }
    }

    private static var runLimit: Int { 128 }

    /// Ascending; no run is empty.
    private var runs: [[Element]] = []
    private(set) var count = 0

    init() {}

    var isEmpty: Bool { runs.isEmpty }
    var first: Element? { runs.first?.first }
    var last: Element? { runs.last?.last }

    func makeIterator() -> Iterator { elements(after: nil) }

    /// The elements greater than `bound`, ascending; all of them for `nil`.
    func elements(after bound: Element?) -> Iterator {
        guard let bound else { return Iterator(runs: runs, run: 0, offset: 0) }
        return elements { $0 <= bound }
    }

    /// The elements after a prefix. `isSkipped` must hold for that prefix only.
    func elements(skipping isSkipped: (Element) -> Bool) -> Iterator {
        let run = runs.partitioningIndex { !isSkipped($0[$0.count - 1]) }
        let offset = run < runs.count ? runs[run].partitioningIndex { !isSkipped($0) } : 0
        return Iterator(runs: runs, run: run, offset: offset)
    }

    /// The number of elements between two positions, or 0 if `end` comes first.
    func distance(from start: Iterator, to end: Iterator) -> Int {
        guard start.run <= end.run else { return 0 }
        let spanned = runs[start.run..<end.run].reduce(0) { $0 + $1.count }
        return Swift.max(0, spanned - start.offset + end.offset)
    }

    /// Arrays that share their storage are compared in constant time.
    func hasSameRuns(as other: SortedSet) -> Bool { runs == other.runs }

    mutating func insert(_ element: Element) {
        guard !isEmpty else {
            runs = [[element]]
            count = 1
            return
        }
        let (run, offset, isPresent) = position(of: element)
        if isPresent { return }
        runs[run].insert(element, at: offset)
        count += 1
        guard runs[run].count == Self.runLimit else { return }
        let half = Self.runLimit / 2
        runs.insert(Array(runs[run][half...]), at: run + 1)
        runs[run].removeLast(half)
    }

    mutating func remove(_ element: Element) {
        guard !isEmpty else { return }
        let (run, offset, isPresent) = position(of: element)
        guard isPresent else { return }
        runs[run].remove(at: offset)
        count -= 1
        if runs[run].isEmpty { runs.remove(at: run) }
    }

    private func position(of element: Element) -> (run: Int, offset: Int, isPresent: Bool) {
        let run = Swift.min(runs.partitioningIndex { $0[$0.count - 1] >= element }, runs.count - 1)
        let offset = runs[run].partitioningIndex { $0 >= element }
        return (run, offset, offset < runs[run].count && runs[run][offset] == element)
    }
}

extension Dictionary {
    /// Removes an element from the set under `key`, and the set once it is empty.
    mutating func remove<Member>(_ member: Member, under key: Key)
    where Value == SortedSet<Member> {
        self[key]?.remove(member)
        if self[key]?.isEmpty == true { self[key] = nil }
    }
}

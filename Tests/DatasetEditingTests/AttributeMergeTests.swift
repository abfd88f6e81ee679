import DatasetEditing
import Testing

/// Two clusters amend one object of the same version, and mirror it in both directions.
struct AttributeMergeTests {
    private struct Side {
        var attributes: [String: String]
        /// The amendments that it has made or received, by their numbers.
        var seen: Set<Int> = []
    }

    /// Each digit of `steps` in base 8 is an amendment of one side, or a mirror to it.
    private func check(_ steps: Int, count: Int) {
        let base = ["t": "v=0"]
        var sides = [Side(attributes: base), Side(attributes: base)]
        for number in 0..<count {
            let digit = steps >> (3 * number) & 7
            let (index, value) = (digit & 1, digit >> 1)
            let (ours, theirs) = (sides[index], sides[1 - index])
            if value < 3 {
                guard ours.attributes["t"] != "v=\(value)" else { continue }
                var changed = ours.attributes
                changed["t"] = "v=\(value)"
                sides[index].attributes = AttributeMerge.amending(ours.attributes, to: changed)
                sides[index].seen.insert(number)
                continue
            }
            let isAhead = theirs.seen.isSubset(of: ours.seen)
            // Concurrent amendments have no right result.
            guard isAhead || ours.seen.isSubset(of: theirs.seen) else { return }
            let outcome = AttributeMerge.mirroring(
                theirs.attributes, over: ours.attributes, base: base)
            if case .take(let attributes) = outcome { sides[index].attributes = attributes }
            sides[index].seen.formUnion(theirs.seen)
            let expected = (isAhead ? ours : theirs).attributes["t"]
            if outcome == .conflict || sides[index].attributes["t"] != expected {
                Issue.record("steps \(String(steps, radix: 8)), from the last: \(outcome)")
            }
        }
    }

    @Test func theLaterAmendmentWinsEvenIfItRestoresAnEarlierValue() {
        for steps in [0o6072, 0o7063, 0o640615] { check(steps, count: 6) }
        for steps in stride(from: 0, to: 1 << 21, by: 2039) { check(steps, count: 7) }
    }
}

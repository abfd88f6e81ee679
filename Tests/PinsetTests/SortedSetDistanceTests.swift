import Testing

@testable import Pinset

struct SortedSetDistanceTests {
    @Test func distancesSpanRuns() {
        var set = SortedSet<Int>()
        for number in 0..<1000 { set.insert(number * 7 % 1000) }
        let bounds = [0, 1, 63, 64, 65, 500, 999, 1000]
        for start in bounds {
            for end in bounds {
                let distance = set.distance(
                    from: set.elements { $0 < start }, to: set.elements { $0 < end })
                #expect(distance == max(0, end - start))
            }
        }
    }
}

import Testing

@testable import ShardStorage

struct DiskStallsTests {
    /// The stalls are in milliseconds since the file was created.
    @Test(arguments: [
        ([0..<90], false), ([1000..<1300], false), ([0..<40, 100..<140, 200..<240], false),
        ([0..<40, 50..<90, 100..<140], true),
    ])
    func onlyLongAndDominantWaitsMakeTheDiskTheBottleneck(waits: [Range<Int>], expected: Bool) {
        let start = ContinuousClock.now
        var stalls = DiskStalls(since: start)
        for wait in waits {
            let begin = start.advanced(by: .milliseconds(wait.lowerBound))
            stalls.record(begin..<begin.advanced(by: .milliseconds(wait.count)))
        }
        #expect(stalls.isBottleneck == expected)
    }
}

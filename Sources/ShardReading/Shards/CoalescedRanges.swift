/// Merges ranges that overlap or are close together in the same file into runs.
struct CoalescedRanges {
    /// Covers section heads, and the small nodes between the leaves of neighbouring files.
    static let maximumGap = 2 << 10
    /// 2 MiB of blocks with their section heads. Reads and uploads then reuse each other's buffers.
    static let maximumRunByteCount = (2 << 20) + (8 << 10)

    private(set) var runs: [FileRange] = []
    /// For each original range, the run that contains it.
    private(set) var runNumbers: [Int]

    init(_ ranges: [FileRange]) {
        runNumbers = Array(repeating: 0, count: ranges.count)
        for numbers in Dictionary(grouping: ranges.indices, by: { ranges[$0].file }).values {
            let first = runs.count
            let sorted = numbers.sorted {
                ranges[$0].range.lowerBound < ranges[$1].range.lowerBound
            }
            for number in sorted {
                if runs.count == first || !extendLastRun(over: ranges[number].range) {
                    runs.append(ranges[number])
                }
                runNumbers[number] = runs.count - 1
            }
        }
    }

    private mutating func extendLastRun(over range: Range<Int>) -> Bool {
        let run = runs[runs.count - 1].range
        guard range.lowerBound <= run.upperBound + Self.maximumGap,
            range.upperBound - run.lowerBound <= Self.maximumRunByteCount
        else { return false }
        runs[runs.count - 1].range = run.lowerBound..<max(run.upperBound, range.upperBound)
        return true
    }
}

import Testing

@testable import ShardStorage

struct SequentialReadsTests {
    private static let cell = 256 << 10

    private static func cell(_ number: Int) -> Range<Int> {
        number * (cell + 47)..<number * (cell + 47) + cell
    }

    @Test func reorderedCellsAreFetchedInLongContiguousRuns() {
        var reads = SequentialReads()
        let order = [0] + (1..<200).flatMap { [2 * $0, 2 * $0 - 1] }
        let runs = order.map { reads.prefetchRange(for: Self.cell($0)) }.filter { !$0.isEmpty }
        #expect(zip(runs, runs.dropFirst()).allSatisfy { $0.upperBound == $1.lowerBound })
        #expect(runs.dropFirst(6).allSatisfy { $0.count >= 6 << 20 })
        #expect(runs.count <= 22)
        #expect(runs.last!.upperBound >= Self.cell(398).upperBound)
    }

    @Test func interleavedReadersEachGetLongRuns() {
        var reads = SequentialReads()
        let order = (0..<200).flatMap { [$0, 1000 + $0, 2000 + $0] }
        #expect(order.count { !reads.prefetchRange(for: Self.cell($0)).isEmpty } <= 3 * 14)
    }

    @Test func randomReadsFetchOnlyThemselves() {
        var reads = SequentialReads()
        for number in 0..<100 {
            let range = Self.cell(number * 379 % 4001)
            #expect(reads.prefetchRange(for: range) == range)
        }
    }
}

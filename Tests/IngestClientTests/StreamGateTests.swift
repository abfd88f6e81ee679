import AsyncSupport
import Testing

@testable import IngestClient

struct StreamGateTests {
    /// The streams in use after each second of a download.
    ///
    /// - Parameter rate: Megabytes per second, given the number of streams.
    private func counts(_ range: ClosedRange<Int>, rate: (Int) -> Int) async
        -> [Int]
    {
        let gate = StreamGate(counts: range)
        let unitCount = 100
        let start = ContinuousClock.now
        return await withTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            for _ in 0..<unitCount {
                group.addTask {
                    // The unit keeps its stream until it is cancelled.
                    try? await gate.withStream(isSmall: false) {
                        try await OneShot<Void, CancellationError>()
                            .value(ifCancelled: CancellationError())
                    }
                }
            }
            while gate.waitingCount < unitCount - range.lowerBound { await Task.yield() }
            return (0..<5).map { second in
                for step in 1...50 {
                    gate.noteArrival(
                        byteCount: rate(gate.streamCount) * 1_000_000 / 50,
                        at: start + .seconds(second) + .milliseconds(20 * step))
                }
                return unitCount - gate.waitingCount
            }
        }
    }

    @Test func aLongLinkGetsAllStreamsWithinFourSeconds() async {
        #expect(await counts(8...64) { 8 * $0 }[3] == 64)
    }

    @Test func aSaturatedLinkGetsOneMoreStep() async {
        #expect(await counts(8...64) { _ in 400 }.last == 12)
    }

    @Test func noStreamIsAddedUnlessAUnitWaits() {
        let gate = StreamGate(counts: 8...64)
        let start = ContinuousClock.now
        for second in 0..<5 { gate.noteArrival(byteCount: 1 << 30, at: start + .seconds(second)) }
        #expect(gate.streamCount == 8)
    }

    @Test(arguments: [1, 32])
    func aGivenNumberIsKept(count: Int) async {
        #expect(await counts(count...count) { 8 * $0 }.allSatisfy { $0 == count })
    }
}

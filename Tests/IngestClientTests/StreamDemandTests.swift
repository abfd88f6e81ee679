import Testing

@testable import IngestClient

struct StreamDemandTests {
    /// The number of streams after each second of a transfer in which a unit is always waiting.
    ///
    /// - Parameter rate: Megabytes per second, given the number of streams and the second.
    private func counts(
        seconds: Int = 60, _ demand: StreamDemand = StreamDemand(limit: 32),
        socketBufferByteCount: Int = 4 << 20,
        rate: (_ streamCount: Double, _ second: Int) -> Double
    ) -> [Int] {
        var demand = demand
        let start = ContinuousClock.now
        var (progress, acknowledged) = (0.0, 0)
        return (0..<seconds).map { second in
            for step in 1...20 {
                // The streams share the rate, so their units are acknowledged together.
                progress += rate(Double(demand.streamCount), second) * 1e6 / 20
                let round = demand.streamCount * StreamUnit.fullByteCount
                let byteCount = Int(progress) / round * round
                progress -= Double(byteCount)
                acknowledged += byteCount
                let now = start + .seconds(second) + .milliseconds(50 * step)
                if acknowledged == 0 {
                    let sent = Int(progress) + demand.streamCount * socketBufferByteCount
                    demand.noteFirstWait(backlogByteCount: max(0, round - sent), at: now)
                } else if byteCount > 0 {
                    demand.noteAcknowledgement(totalByteCount: acknowledged, at: now)
                }
            }
            return demand.streamCount
        }
    }

    @Test(arguments: [70.0, 300, 3000])
    func aSaturatedServerGetsOneMoreStream(rate: Double) {
        #expect(counts { _, _ in rate }.last == 3)
    }

    @Test func noiseAddsAtMostOneStep() {
        #expect(
            counts(seconds: 3600) { _, second in 250 + Double(second * 37 % 100) }.last ?? 0 <= 4)
    }

    /// The number of streams after the backlogs, in MiB, have been seen 50 ms apart.
    private func count(afterBacklogs backlogs: [Int]) -> Int {
        var demand = StreamDemand(limit: 8)
        let start = ContinuousClock.now
        for (step, backlog) in backlogs.enumerated() {
            demand.noteFirstWait(
                backlogByteCount: backlog << 20, at: start + .milliseconds(50 * step))
        }
        return demand.streamCount
    }

    @Test(arguments: [[30, 29, 28], [10, 10, 7], [0, 12, 24, 24, 23]])
    func aSlowStartOpensStreamsWhateverTheSocketsBuffer(backlogs: [Int]) {
        #expect(count(afterBacklogs: backlogs.dropLast()) == 2)
        #expect(count(afterBacklogs: backlogs) == 8)
    }

    @Test func aFullLocalLinkOpensNoStreamEvenIfTheServerPauses() {
        var demand = StreamDemand(limit: 32)
        let start = ContinuousClock.now
        for step in 0..<100 {
            demand.noteFirstWait(
                backlogByteCount: (30 << 20) - step * (256 << 10), isLinkFull: step % 5 != 4,
                at: start + .milliseconds(10 * step))
        }
        #expect(demand.streamCount == 2)
    }

    @Test func aFastLinkWithASlowSyncOpensNoStream() {
        #expect(count(afterBacklogs: [24, 20, 16, 12, 8, 4, 0, 0, 0, 0, 0]) == 2)
    }

    @Test(arguments: [4 << 20, 16 << 20])
    func aLongLinkGetsTwelveStreamsWithinASecondAndThenAll(socketBufferByteCount: Int) {
        let found = counts(socketBufferByteCount: socketBufferByteCount) { count, _ in 8 * count }
        #expect(found.first == 12)
        #expect(found[7] == 32)
    }

    @Test func aLargeUploadOnALongLinkGetsAllStreamsWithinASecond() {
        let demand = StreamDemand(limit: 32, byteCount: 2 << 30)
        #expect(counts(demand) { count, _ in 8 * count }.first == 32)
        #expect(counts(demand) { _, _ in 300 }.last == 3)
    }

    @Test func aNarrowLinkStopsAfterOneStep() {
        #expect(counts(seconds: 3600) { _, _ in 5 }.last == 18)
    }

    @Test func streamsGrowUntilTheServersAreSaturated() throws {
        let count = try #require(counts { count, _ in min(3000, 280 * count) }.last)
        #expect((11...19).contains(count))
    }

    @Test func growthContinuesWhenTheServersBecomeFaster() {
        let found = counts { count, second in second < 30 ? 100 : 100 * count }
        #expect(found[29] == 3)
        #expect(found.last == 32)
    }

    @Test func theUsersRateLimitAddsNoStreams() {
        let demand = StreamDemand(limit: 32, addressCount: 3, rateLimit: 4_000_000)
        #expect(counts(demand) { _, _ in 4 }.last == 3)
    }

    @Test func theLimitHolds() {
        #expect(counts(StreamDemand(limit: 1, addressCount: 3)) { count, _ in 8 * count }.last == 1)
        #expect(counts(StreamDemand(limit: 5)) { count, _ in 8 * count }.last == 5)
    }
}

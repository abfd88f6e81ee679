import PeerRuntime
import Testing

@testable import ClusterCore

struct StreamSurveyTests {
    @Test(arguments: [[300, 300, 300], [0, 256, 512], [100, 700, 0, 300], [256]])
    func streamsThatShareAFullLinkAreNotSlow(kibibytes: [Int]) {
        #expect(slowStreams(sending: kibibytes, idleCount: 4).isEmpty)
    }

    @Test func aStreamIsSlowBesideMuchFasterOnes() {
        #expect(slowStreams(sending: [0, 256, 9000, 9000]) == [0, 1])
    }

    @Test func theStreamsOfAFrozenServerAreSlow() {
        #expect(slowStreams(sending: [0, 0], idleCount: 4) == [0, 1])
    }

    /// - Parameters:
    ///   - kibibytes: What each stream with a full queue has sent.
    ///   - idleCount: Further streams, which wait for input.
    private func slowStreams(sending kibibytes: [Int], idleCount: Int = 0) -> [Int] {
        let queues = (0..<kibibytes.count + idleCount).map { _ in PieceQueue() }
        var before = StreamSurvey.Snapshot()
        var after = StreamSurvey.Snapshot()
        for (number, queue) in queues.enumerated() {
            var status = queue.status
            status.capacity = 1 << 20
            status.queuedByteCount = number < kibibytes.count ? status.capacity : 0
            before[ObjectIdentifier(queue)] = status
            status.takenByteCount = (number < kibibytes.count ? kibibytes[number] : 300) << 10
            after[ObjectIdentifier(queue)] = status
        }
        return queues.indices.filter {
            StreamSurvey.isSlow(ObjectIdentifier(queues[$0]), from: before, to: after)
        }
    }
}

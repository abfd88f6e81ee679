import EtcdClient
import Testing

@testable import EtcdSupervisor

struct LearnerMonitorTests {
    @Test func aTimeoutAppliesToOneMemberAndCountsOnce() {
        let url = "https://peer:9098"
        let start = ContinuousClock.now
        var monitor = LearnerMonitor()
        func observe(_ id: UInt64?, second: Int, responds: Bool = false) {
            let learner = id.map {
                EtcdMember(id: $0, name: "", peerURLs: [url], clientURLs: [], isLearner: true)
            }
            monitor.observe(
                learner, responds: responds, at: start + .seconds(second), timeout: .seconds(30))
        }
        observe(1, second: 0)
        observe(1, second: 29)
        #expect(monitor.timedOutURLs == [])
        observe(1, second: 30)
        observe(1, second: 32)
        #expect(monitor.timedOutURLs == [url])
        observe(nil, second: 34)
        #expect(monitor.timedOutURLs == [])
        observe(2, second: 36)
        #expect(monitor.timedOutURLs == [])
        #expect(monitor.failureCount(of: url) == 1)
        observe(2, second: 70, responds: true)
        #expect(monitor.failureCount(of: url) == 0)
    }
}

import PosixIO
import Testing

struct QuotaTests {
    @Test func aRefusedRequestAcquiresNothing() {
        let quota = Quota(3)
        #expect(quota.acquire(2))
        #expect(!quota.acquire(2))
        #expect(quota.acquire())
        #expect(!quota.acquire())
        quota.release(2)
        #expect(!quota.acquire(3))
        #expect(quota.acquire(2))
    }
}

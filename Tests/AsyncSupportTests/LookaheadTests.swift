import AsyncSupport
import Synchronization
import Testing

@Suite(.timeLimit(.minutes(10))) struct LookaheadTests {
    @Test func aPendingRequestIsSentOnceAndAnsweredOnce() async throws {
        let count = Mutex(0)
        let lookahead = Lookahead { (request: Int) in
            count.withLock { $0 += 1 }
            return request * 2
        }
        lookahead.start(3)
        lookahead.keep([3])
        #expect(try await lookahead.response(to: 3) == 6)
        #expect(count.withLock { $0 } == 1)
        #expect(lookahead.isEmpty)
        #expect(try await lookahead.response(to: 3) == 6)
        #expect(count.withLock { $0 } == 2)
    }

    @Test func evictionAndReleaseCancelRequests() async {
        let (cancellations, report) = AsyncStream.makeStream(of: Int.self)
        var cancelled = cancellations.makeAsyncIterator()
        var lookahead: Lookahead<Int, Void>? = Lookahead { request in
            do { try await Task.sleep(for: .seconds(3600)) } catch { report.yield(request) }
        }
        lookahead?.keep([1, 2])
        lookahead?.keep([2])
        #expect(await cancelled.next() == 1)
        #expect(lookahead?.contains(2) == true)
        lookahead = nil
        #expect(await cancelled.next() == 2)
    }
}

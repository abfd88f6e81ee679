import NIOCore
import NIOPosix
import Testing

@testable import IngestServer

struct EventLoopTaskExecutorTests {
    @Test func aTaskResumesOnItsEventLoopUntilThePreferenceEnds() async throws {
        let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
        try await withTaskExecutorPreference(EventLoopTaskExecutor(eventLoop)) {
            #expect(eventLoop.inEventLoop)
            try await NIOThreadPool.singleton.runIfActive {}
            #expect(eventLoop.inEventLoop)
        }
        #expect(!eventLoop.inEventLoop)
    }
}

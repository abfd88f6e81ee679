import HTTPTypes
import HummingbirdCore
import Logging
import NIOCore
import NIOEmbedded
import Testing

@testable import IngestServer

/// What becomes of a connection when its server has stopped.
@Suite(.timeLimit(.minutes(10))) struct ClosingChannelTests {
    private let connections = ClosingChannel(
        http: HTTP1Channel { _, writer, _ in
            try await writer.writeResponse(HTTPResponse(status: .ok))
        })
    private let log = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    @Test func aConnectionThatWasAcceptedAndNeverServedIsClosed() async throws {
        let channel = NIOAsyncTestingChannel()
        try await accept(channel)
        try await withTaskCancellationHandler {
            try await channel.closeFuture.get()
        } onCancel: {
            // The time is over.
            channel.close(promise: nil)
        }
    }

    /// Lets go of it, as a server does that was cancelled meanwhile.
    private func accept(_ channel: NIOAsyncTestingChannel) async throws {
        _ = try await channel.testingEventLoop.submit {
            connections.setup(channel: channel, logger: log)
        }.get().get()
    }
}

import HummingbirdCore
import Logging
import NIOCore
import NIOHTTP1
import Synchronization

/// HTTP/1 that closes connections which nobody came to serve.
///
/// A server that is cancelled lets go of what it has accepted and not served, and an async channel that is let go
/// without an end ends the process (https://github.com/apple/swift-nio/issues/2637).
struct ClosingChannel: ServerChildChannel {
    let http: HTTP1Channel

    final class Connection: ServerChildChannelValue {
        fileprivate let accepted: HTTP1Channel.Value
        fileprivate let isServed = Atomic(false)

        var channel: any Channel { accepted.channel }

        init(_ accepted: HTTP1Channel.Value) {
            self.accepted = accepted
        }

        deinit {
            guard !isServed.load(ordering: .relaxed) else { return }
            // Only what closes it may fail, and then it is closed.
            Task { [accepted] in try? await accepted.executeThenClose { _, _ in } }
        }
    }

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<Connection> {
        http.setup(channel: channel, logger: logger).map(Connection.init).flatMap { connection in
            Self.replaceDecoder(of: channel).map { connection }
        }
    }

    func handle(value: Connection, logger: Logger) async {
        value.isServed.store(true, ordering: .relaxed)
        await http.handle(value: value.accepted, logger: logger)
    }

    /// Hummingbird has no option for this. Nothing is read until the setup is complete.
    private static func replaceDecoder(of channel: any Channel) -> EventLoopFuture<Void> {
        channel.eventLoop.makeCompletedFuture {
            let pipeline = channel.pipeline.syncOperations
            return pipeline.removeHandler(
                try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self))
        }.flatMap { $0 }.flatMapThrowing {
            let pipeline = channel.pipeline.syncOperations
            try pipeline.addHandlers(
                RequestDecoder.makeHandlers() + [FormerVersionHandler()],
                position: .after(pipeline.handler(type: HTTPResponseEncoder.self)))
        }
    }
}

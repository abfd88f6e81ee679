import HTTPTypes
import HummingbirdCore
import Logging
import NIOCore

/// Serves each connection as a `ClientConnection` in the listener's `ConnectionTable`.
struct SupervisedChannel<Base: ServerChildChannel>: ServerChildChannel {
    struct Value: ServerChildChannelValue {
        let base: Base.Value
        let connection: ClientConnection

        var channel: any Channel { base.channel }
    }

    private let base: Base
    private let table = ConnectionTable()

    /// - Parameter makeBase: Creates the HTTP channel that calls the given responder.
    init(
        responder: @escaping HTTPChannelHandler.Responder,
        makeBase: (@escaping HTTPChannelHandler.Responder) -> Base
    ) {
        base = makeBase { (request, writer: consuming ResponseWriter, channel) in
            let connection = ClientConnection.current
            connection?.beginRequest(isCancellable: request.method == .get)
            defer { connection?.endRequest() }
            try await responder(request, writer, channel)
        }
    }

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<Value> {
        let connection = ClientConnection(channel)
        return channel.eventLoop.makeCompletedFuture {
            try channel.pipeline.syncOperations.addHandler(
                HalfCloseHandler { connection.noteDisconnect() })
        }.flatMap {
            base.setup(channel: channel, logger: logger)
        }.map {
            Value(base: $0, connection: connection)
        }
    }

    func handle(value: Value, logger: Logger) async {
        table.insert(value.connection)
        defer { table.remove(value.connection) }
        await value.connection.serve { await base.handle(value: value.base, logger: logger) }
    }
}

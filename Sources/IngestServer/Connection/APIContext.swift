import HTTPTypes
import Hummingbird
import Logging
import NIOCore

/// What a request knows besides itself: its connection.
package struct APIContext: RequestContext {
    package var coreContext: CoreRequestContextStorage
    package let channel: any Channel

    package init(source: ApplicationRequestContextSource) {
        coreContext = .init(source: source)
        channel = source.channel
    }

    /// The fields that follow the request's body; `nil` if that has not come to its end, and also
    /// when the connection is gone.
    func trailers() async -> HTTPFields? {
        let answer = channel.eventLoop.makePromise(of: HTTPFields?.self)
        channel.triggerUserOutboundEvent(AskForEnd(answer: answer)).whenFailure { answer.fail($0) }
        return try? await answer.futureResult.get()
    }

    /// Asks a client that waits for permission to send the body.
    func acceptBody() {
        channel.triggerUserOutboundEvent(AcceptBody(), promise: nil)
    }

    /// Reads and drops the rest of the request body.
    func discardBody() {
        channel.triggerUserOutboundEvent(DiscardBody(), promise: nil)
    }

    /// Tells the client something while it sends the body.
    func tell(_ head: HTTPResponse) {
        channel.triggerUserOutboundEvent(TellInterim(head: head), promise: nil)
    }
}

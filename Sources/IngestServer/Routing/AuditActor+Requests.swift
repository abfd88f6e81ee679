import Hummingbird
import NIOCore
import PeerRuntime
import Pinset

extension AuditActor {
    package init(clientOf context: APIContext) {
        self.init()
        address = context.channel.remoteAddress?.ipAddress
    }

    /// Attributes the commands of a handler to this actor, also those that it proposes while it
    /// streams its response.
    package func serve(behind fence: WriteFence?, _ handler: () async throws -> Response)
        async throws -> Response
    {
        var response = try await perform(behind: fence, handler)
        guard response.body.contentLength == nil else { return response }
        let body = response.body
        response.body = ResponseBody { writer in
            try await perform(behind: fence) { try await body.write(writer) }
        }
        return response
    }
}

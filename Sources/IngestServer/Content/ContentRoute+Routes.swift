import HTTPTypes
import Pinset

extension ContentRoute {
    var routes: [Route] {
        [
            Route(.get, "/ipfs/{root}/{path*}", scopes: [.read], freshness: .onMiss) { call in
                try await respond(
                    to: call.request, path: [Array(call.argument.utf8)] + call.subpath,
                    target: call.target, context: call.context)
            }
        ]
    }
}

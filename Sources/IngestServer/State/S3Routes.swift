import HTTPTypes
import Hummingbird
import IngestAPI
import Pinset

/// Tells a caller how to use the S3 listener.
struct S3Routes: Sendable {
    /// Takes the caller's token and the authority that it used. `nil` if the listener is disabled.
    let credentials: (@Sendable (TokenRecord?, String) -> S3CredentialsDocument)?

    var routes: [Route] {
        [
            Route(
                .get, APIPath.s3Credentials, scopes: [.read, .ingest], freshness: .local,
                traits: .filtersByToken
            ) { call in
                guard let credentials else {
                    throw Problem(
                        .notFound,
                        "this server has no S3 listener; set s3.listen, or use another server")
                }
                var response = try Response.json(
                    credentials(call.token, call.request.head.authority ?? ""))
                response.headers[.cacheControl] = "no-store"
                return response
            }
        ]
    }
}

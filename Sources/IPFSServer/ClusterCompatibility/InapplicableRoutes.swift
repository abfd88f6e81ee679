import HTTPTypes
import IngestAPI
import IngestServer
import Pinset

/// Operations of ipfs-cluster that have no counterpart. Each responds with the reason.
enum InapplicableRoutes {
    static var routes: [Route] {
        let ipns = "ingestd does not resolve IPNS names; run `ipfs name resolve` and use the CID"
        return [
            route(.post, "/pins/ipns/{path*}", ipns),
            route(.delete, "/pins/ipns/{path*}", ipns),
            route(
                .get, "/health/bandwidth",
                "ingestd does not use libp2p protocols; GET /metrics has its byte counters"),
            route(
                .post, "/ipfs/gc",
                "there is no IPFS repository to collect; the shards of a removed pin are deleted "
                    + "automatically, and `ingest-cli compact --all` purges unreferenced blocks"),
            route(
                .post, "/token",
                "ingestd does not issue JWTs; create a token with `ingest-cli tokens add`"),
        ]
    }

    private static func route(_ method: HTTPRequest.Method, _ path: String, _ reason: String)
        -> Route
    {
        Route(method, path, scopes: [.read, .ingest], freshness: .local, availability: .always) {
            _ in
            throw Problem(.notImplemented, reason)
        }
    }
}

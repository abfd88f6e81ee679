import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import Multiformats
import NIOCore
import NIOSSL
import Pinset
import ShardReading

/// Content routing of the Delegated Routing V1 HTTP API. Any peer serves every block of the cluster,
/// so a peer names itself as the provider.
struct ProviderRoutes: Sendable {
    private struct Record: Encodable {
        let schema = "peer"
        let id: String
        let addresses: [String]
        let protocols = [ProviderRoutes.transport]

        enum CodingKeys: String, CodingKey {
            case schema = "Schema"
            case id = "ID"
            case addresses = "Addrs"
            case protocols = "Protocols"
        }
    }

    private static let streamType = "application/x-ndjson"
    private static let transport = "transport-ipfs-gateway-http"

    let localID: PeerID
    let reader: BlockReader
    /// `nil` advertises the address that the request was sent to.
    var address: ProviderAddress?
    var hidesRemovedBlocks = false

    var routes: [Route] {
        [
            Route(.get, "/routing/v1/providers/{cid}", scopes: [.read], traits: .filtersByToken) {
                try await respond(to: $0)
            },
            Self.unimplemented(.get, "peers"), Self.unimplemented(.get, "ipns"),
            Self.unimplemented(.put, "ipns"),
        ]
    }

    /// The specification requires 501, because clients read 404 as "no records".
    private static func unimplemented(_ method: HTTPRequest.Method, _ kind: String) -> Route {
        Route(
            method, "/routing/v1/\(kind)/{id}", scopes: [.read], freshness: .local,
            availability: .always
        ) { _ in throw Problem(.notImplemented, "this router serves only /routing/v1/providers") }
    }

    private func respond(to call: APICall) async throws -> Response {
        let records = try await providers(for: call)
        let isStreamed = call.request.headers[.accept]?.contains(Self.streamType) == true
        var response: Response = try isStreamed ? .lines(records) : .json(["Providers": records])
        if isStreamed { response.headers[.contentType] = Self.streamType }
        let audience = call.token == nil ? "public" : "private"
        response.headers[.cacheControl] = "\(audience), max-age=\(records.isEmpty ? 15 : 300)"
        response.headers[.vary] = "Accept"
        return response
    }

    private func providers(for call: APICall) async throws -> [Record] {
        let cid = try call.cid()
        let address = try await advertisedAddress(for: call)
        let transports = try Self.list("filter-protocols", of: call)
        guard transports.isEmpty || transports.contains(Self.transport),
            address.matches(filter: try Self.list("filter-addrs", of: call))
        else { return [] }
        if hidesRemovedBlocks, try await reader.isRemoved(cid) { return [] }
        do {
            _ = try await reader.confined(to: call.token).block(cid)
        } catch BlockReadError.notFound {
            return []
        }
        return [Record(id: localID.description, addresses: [address.description])]
    }

    private func advertisedAddress(for call: APICall) async throws -> ProviderAddress {
        if let address { return address }
        let connection = call.context.channel.parent ?? call.context.channel
        // The lookup fails on a connection without TLS.
        let usesTLS = (try? await connection.nioSSL_tlsVersion().get()) != nil
        let authority = call.request.head.authority ?? ""
        guard let address = ProviderAddress(authority: authority, usesTLS: usesTLS) else {
            throw Problem(.badRequest, "the Host header must be a host name or IP address and port")
        }
        return address
    }

    private static func list(_ name: String, of call: APICall) throws -> [String] {
        let value = try call.query().first { $0.name == name }?.value ?? ""
        return value.split(separator: ",").map { $0.lowercased() }
    }
}

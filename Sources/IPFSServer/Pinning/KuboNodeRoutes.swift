import Foundation
import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import Multiformats
import PeerRuntime
import Pinset

/// The `id` and `repo/stat` commands of Kubo's RPC API.
struct KuboNodeRoutes: Sendable {
    private struct Identity: Encodable {
        enum CodingKeys: String, CodingKey {
            case id = "ID"
            case publicKey = "PublicKey"
            case agent = "AgentVersion"
            case addresses = "Addresses"
            case protocols = "Protocols"
        }

        let id: String
        let publicKey: String
        let agent: String
        /// Both are empty, because peers do not speak libp2p.
        let addresses: [String] = []
        let protocols: [String] = []
    }

    let localID: PeerID
    let driver: any ReplicatedState

    var routes: [Route] {
        [
            Route(
                .post, "/api/v0/id", scopes: [.read], availability: .withStaleState,
                traits: .kuboErrors
            ) { try .json(identity($0)) },
            Route(
                .post, "/api/v0/repo/stat", scopes: [.read], freshness: .current,
                availability: .withStaleState, traits: .kuboErrors
            ) { _ in try .json(await usage()) },
        ]
    }

    private func identity(_ call: APICall) throws -> Identity {
        guard try call.query().allSatisfy({ $0.name != "arg" || $0.value == "\(localID)" }) else {
            throw Problem(
                .badParameter, "id describes only this server; GET /peers lists the others")
        }
        // A peer ID is its libp2p public key after a two-byte multihash header.
        return Identity(
            id: "\(localID)", publicKey: Data(localID.bytes.dropFirst(2)).base64EncodedString(),
            agent: "ingestd/" + Version.text)
    }

    /// Totals of the cluster, in which an object is a shard.
    private func usage() async throws -> [String: Int] {
        let (holders, shardCount) = try await driver.read { ($0.holders, $0.shardCount) }
        func total(_ field: KeyPath<PeerRecord, Int>) -> Int {
            Int(clamping: holders.reduce(Int128(0)) { $0 + Int128($1[keyPath: field]) })
        }
        return [
            "RepoSize": total(\.usedByteCount), "StorageMax": total(\.capacityByteCount),
            "NumObjects": shardCount,
        ]
    }
}

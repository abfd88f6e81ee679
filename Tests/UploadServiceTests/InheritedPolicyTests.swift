import IngestAPI
import Multiformats
import ShardPlanner
import Testing

@testable import Pinset
@testable import UploadService

struct InheritedPolicyTests {
    private let peers: [PeerID]
    private var dataset = Dataset(id: DatasetID(rawValue: 1), name: "photos", createdAt: .zero)

    init() throws {
        peers = try (1...4).map { try PeerID(publicKey: Array(repeating: $0, count: 32)) }
    }

    private func policy(_ query: String, members: [PeerID]? = nil) throws -> AllocationPolicy {
        let pin = try PinParameters(parsing: QueryString.parse(query), now: .zero)
        var state = PinsetState()
        state.clusterVersion = ClusterVersion.newest
        for (number, peer) in (members ?? peers).enumerated() {
            let storage = StorageID(high: 0, low: UInt64(number))
            _ = try state.joinPeer(
                PeerJoin(peer: peer, name: "", storageID: storage, capacityByteCount: 1 << 30))
        }
        return try DefaultRedundancy(replicaCount: 2)
            .policy(for: pin, continuing: dataset, in: state)
    }

    @Test func aDatasetWithoutAPolicyHasTheDefault() throws {
        #expect(try policy("").redundancy == .replicas(min: 2, max: 2))
    }

    @Test mutating func anErasureCodeStaysUntilARequestReplacesIt() throws {
        let code = Redundancy.erasure(try ErasureScheme(parsing: "2+2"))
        dataset.policy.redundancy = code
        #expect(try policy("").redundancy == code)
        #expect(try policy("replication=3").redundancy == .replicas(min: 3, max: 3))
        #expect(try policy("erasure=2+1").erasure?.fragmentCount == 3)
    }

    @Test mutating func aRequestCanLeaveTheChoiceToTheClusterOrOptOut() throws {
        dataset.policy.redundancy = .replicas(min: 3, max: 3)
        let code = try ErasureScheme(parsing: "2+2")
        #expect(try policy("replication=auto").redundancy == .automatic(.erasure(code)))
        #expect(try policy("replication=1").redundancy == .singleReplica)
    }

    @Test mutating func onlyTheOmittedFactorIsInherited() throws {
        dataset.policy.redundancy = .replicas(min: 2, max: 3)
        #expect(try policy("replication-max=4").redundancy == .replicas(min: 2, max: 4))
        #expect(try policy("replication-min=1").redundancy == .replicas(min: 1, max: 3))
    }

    @Test mutating func formerMembersAreDroppedFromTheAllocations() throws {
        dataset.policy.allocations = Array(peers[..<3])
        let inherited = try policy("", members: Array(peers[1...]))
        #expect(Set(inherited.userAllocations) == Set(peers[1..<3]))
    }

    @Test mutating func aRequestForEveryPeerInheritsNoAllocations() throws {
        dataset.policy.allocations = [peers[0]]
        #expect(try policy("replication=-1").userAllocations.isEmpty)
    }

    @Test(arguments: [0, 1])
    mutating func tooFewRemainingAllocationsAreAnError(remaining: Int) throws {
        dataset.policy.allocations = Array(peers[..<2])
        let members = Array(peers[(2 - remaining)...])
        let error = UploadServiceError.inheritedPolicyUnmet(
            dataset: "photos", found: remaining, required: 2)
        #expect(throws: error) { _ = try policy("", members: members) }
        let explicit = try policy("user-allocations=\(peers[2]),\(peers[3])", members: members)
        #expect(Set(explicit.userAllocations) == Set(peers[2...]))
    }
}

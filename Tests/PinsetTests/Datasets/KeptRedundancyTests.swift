import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct KeptRedundancyTests {
    @Test(arguments: [
        ("2", "1", "", true), ("2", "3", "", false), ("2", "2", "ab", false), ("2", "2", "a", true),
        ("8+4", "4+2", "", true), ("4+2", "8+4", "", false), ("8+4", "8+4", "ab", true),
        // It survives more disks, but no server.
        ("4+2", "9+3", "", true),
    ])
    func aPolicyIsLowerIfItSurvivesFewerDisksOrServers(
        old: String, new: String, servers: String, isLower: Bool
    ) throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 12, version: 10)
        try cluster.addVersion("r", requesting: old)
        let policy = try AllocationPolicy(
            DatasetCluster.redundancy(new), userAllocations: servers.map { Names.peer("\($0)") })
        let dataset = try cluster.state.dataset(cluster.dataset)
        var refusal: Refusal?
        do throws(Refusal) {
            try cluster.state.checkKeepsRedundancy(of: dataset, with: policy)
        } catch {
            refusal = error
        }
        #expect(refusal == (isLower ? .catalog(.lowersRedundancy(reference: "dataset")) : nil))
    }

    /// Peers of version 9 apply the same log.
    @Test(arguments: [9, 10])
    func anUpdateThatMayNotRemoveIsRefusedFromVersion10(version: Int) {
        var cluster = TestCluster(version: version)
        cluster.add(TestAdd(min: 2, max: 2))
        let outcome = cluster.update(by: .alice) { $0.replicationMax = 1 }
        let refusal = Refusal.catalog(.lowersRedundancy(reference: "\(Names.cid("r"))"))
        #expect(outcome.refusal == (version == 10 ? refusal : nil))
    }

    @Test func theNewFieldsAreEncodedAndNeedVersion10() throws {
        var change = DatasetChange()
        change.keepsRedundancy = true
        var token = TokenRecord("the-token-of-the-team", scopes: [.read])
        token.removesQuota = true
        for command: Command in [
            .catalog(.changeDataset(DatasetID(rawValue: 1), change)), .addToken(token),
        ] {
            #expect(try Command(decoding: command.encoded) == command)
            #expect(command.requiredVersion == 10)
        }
        var request = ClaimRequest()
        request.keepsRedundancy = true
        #expect(try ClaimRequest(wire: request.wire) == request && request.requiredVersion == 10)
        let refusal = CatalogRefusal.lowersRedundancy(reference: "data@1")
        #expect(try CatalogRefusal(wire: refusal.wire) == refusal)
    }
}

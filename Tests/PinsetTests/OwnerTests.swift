import Testing

@testable import Pinset

struct OwnerTests {
    private var cluster = TestCluster(version: ClusterVersion.newest)

    private mutating func addToken(_ text: String, name: String, quota: Int? = nil) -> TokenRecord {
        let token = TokenRecord(text, name: name, scopes: [.ingest], quotaByteCount: quota)
        cluster.run(.addToken(token))
        return cluster.state.token(id: token.id) ?? token
    }

    @Test mutating func aTokenWithTheNameOfARevokedOneGetsItsOwner() {
        let first = addToken("first", name: "lab", quota: 100)
        cluster.run(.removeToken(digest: first.digest))
        #expect(cluster.state.quota(ofOwner: first.id) == 100)
        let second = addToken("second", name: "lab")
        #expect(second.owner == first.id && cluster.state.quota(ofOwner: first.id) == 100)
        for text in ["lab", first.id, second.id] {
            #expect(cluster.state.ownerIDs(matching: text) == [first.id])
        }
    }

    @Test mutating func aFurtherTokenWithoutAQuotaDoesNotLiftTheOwners() {
        let first = addToken("first", name: "lab", quota: 100)
        _ = addToken("second", name: "lab")
        #expect(cluster.state.quota(ofOwner: first.id) == 100)
    }

    @Test(arguments: ["lab", ""])
    mutating func rotationKeepsTheOwnerAndQuotaAndEndsTheOldToken(name: String) throws {
        let (old, end) = (addToken("old", name: name, quota: 100), cluster.later)
        let successor = TokenRecord("new", scopes: [.ingest])
        cluster.run(.rotateToken(id: old.id, successor: successor, until: end))
        var rows: [StateRow] = []
        cluster.state.forEachRow { rows.append($0) }
        let state = try PinsetState(rows: rows)
        #expect(state.token(id: successor.id)?.owner == old.id)
        #expect(state.token(id: old.id)?.end == end && state.quota(ofOwner: old.id) == 100)
    }

    @Test mutating func aFileTokenBringsItsDataToTheOwnerThatItJoins() throws {
        cluster.add("older", as: "set")
        cluster.add("newer", as: "set", by: .bob)
        let open = cluster.prepare(TestAdd(root: "open", caller: .bob, name: "set"))
        for token in ["alice", "bob"] { cluster.run(.registerOwner(name: "lab", token: token)) }
        cluster.run(.commitUpload(open.id, open.commit))
        #expect(try cluster.history("set", roots: ["newer", "open"]) == ["2:open", "1:newer"])
        #expect(try cluster.history("set.alice", roots: ["older"]) == ["1:older"])
        #expect(cluster.state.charge(ofOwner: "bob") == Charge())
        #expect(cluster.state.checkInvariants().isEmpty)
    }

    @Test mutating func aTokenThatChangesOwnerLeavesItsDataBehind() throws {
        cluster.run(.registerOwner(name: "lab", token: "alice"))
        cluster.add("r", as: "set")
        cluster.run(.registerOwner(name: "office", token: "alice"))
        #expect(cluster.state.ownerID(ofToken: "alice") == cluster.state.owner(named: "office")?.id)
        #expect(try cluster.dataset("set").owner == cluster.state.owner(named: "lab")?.id)
        #expect(cluster.state.ownerID(ofToken: "alice") != "alice")
    }

    @Test mutating func aTransferMovesTheChargeAndNeverJoinsDatasets() throws {
        cluster.add("r", as: "set")
        let (id, charge) = (try cluster.dataset("set").id, cluster.state.charge(ofOwner: "alice"))
        cluster.run(.transferDataset(id, owner: "bob"))
        #expect(cluster.state.charge(ofOwner: "alice") == Charge())
        #expect(cluster.state.charge(ofOwner: "bob").blockByteCount == charge.blockByteCount)
        cluster.add("other", as: "set")
        #expect(
            cluster.run(.transferDataset(id, owner: "alice")).refusal == .catalog(.nameTaken("set"))
        )
    }
}

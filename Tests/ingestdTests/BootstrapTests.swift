import EtcdSupervisor
import Testing

@testable import ingestd

struct BootstrapTests {
    private func plan(_ own: String, _ isMember: [String: Bool]) -> BootstrapPlan {
        BootstrapPlan(own: own, peers: ["a", "b", "c"], isMember: isMember)
    }

    @Test func onlyTheFirstPeerCreatesACluster() {
        #expect(plan("a", ["b": false, "c": false]) == .create)
        #expect(plan("b", ["a": false, "c": false]) == .join("a"))
        #expect(plan("d", ["c": true]) == .join("c"))
    }

    @Test func aFirstPeerWithANewDiskNeverCreatesASecondCluster() {
        #expect(plan("a", ["b": false]) == .wait(for: ["c"]))
        #expect(plan("a", ["b": false, "c": true]) == .join("c"))
    }

    @Test(arguments: [
        ("PEER", "a:1"), ("PEERS", "a"), ("PEERS", ""), ("SECRET", "abc"), ("TOKEN", "short"),
    ])
    func anInvalidVariableIsNamed(name: String, value: String) throws {
        var environment = [
            "INGESTD_INIT_PEERS": "a:1, b:1\n",
            "INGESTD_INIT_SECRET": String(repeating: "a1", count: 32),
        ]
        #expect(try InitEnvironment(environment).cluster?.peers == ["a:1", "b:1"])
        environment["INGESTD_INIT_" + name] = value
        let error = #expect(throws: (any Error).self) { try InitEnvironment(environment) }
        #expect(String(describing: error).contains("INGESTD_INIT_" + name))
    }
}

import PeerRuntime
import PeerTransport
import Testing

@testable import ingestd

struct RotationGuardTests {
    /// The keyring after none, one, two and all three steps.
    private func steps() throws -> [ClusterKeyring] {
        let new = ClusterSecret.random()
        var keyring = ClusterKeyring(.random())
        var steps = [keyring]
        try keyring.add(new)
        steps.append(keyring)
        try keyring.use(new)
        steps.append(keyring)
        keyring.drop()
        return steps + [keyring]
    }

    @Test func aStepIsRefusedExactlyIfAPeerIsTwoStepsBehind() throws {
        let steps = try steps()
        for own in 1...3 {
            for other in 0...own {
                let status = KeyStatus.Secret(
                    inUse: steps[other].current.fingerprint,
                    next: steps[other].other?.secret.fingerprint)
                let result = Result {
                    try RotationGuard.check(steps[own], against: status, of: "two")
                }
                if case .failure(let error) = result {
                    #expect(own - other >= 2 && "\(error)".contains("the server two"))
                } else {
                    #expect(own - other < 2)
                }
            }
        }
    }
}

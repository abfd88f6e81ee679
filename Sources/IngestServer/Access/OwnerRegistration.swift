import AsyncSupport
import PeerRuntime
import Pinset
import Synchronization

/// Records in the state which owner a token has according to `owner=NAME` in the token file.
final class OwnerRegistration: Sendable {
    private static let timeout = Duration.seconds(5)

    private let driver: any ReplicatedState
    /// The name last registered for each token ID. Without it, peers whose files disagree would
    /// overwrite each other's registration forever. Requests read it concurrently.
    private let registered = Mutex<[String: String]>([:])

    init(driver: any ReplicatedState) { self.driver = driver }

    /// Registers a token from the file if necessary.
    ///
    /// A token that was its own owner brings its data along.
    ///
    /// - Returns: `false` if the log is unreachable, so that the token's owner is not settled.
    func register(_ token: TokenRecord) async throws -> Bool {
        let (id, name) = (token.id, token.name)
        if name.isEmpty || registered.withLock({ $0[id] == name }) { return true }
        let isRecorded = try await driver.read {
            $0.owner(named: name)?.tokens.contains(id) == true
        }
        if !isRecorded, try await !propose(.registerOwner(name: name, token: id)) { return false }
        registered.withLock { $0[id] = name }
        return true
    }

    private func propose(_ command: CatalogCommand) async throws -> Bool {
        guard driver.isLogReachable else { return false }
        do {
            let outcome = try await withTimeout(Self.timeout) { [driver] in
                try await driver.perform(.catalog(command))
            }
            return outcome != nil
        } catch is LogError {
            return false
        }
    }
}

import Logging
import PeerRuntime
import Pinset
import Synchronization

/// The names of the peers and disks by their IDs, for the log.
final class HolderNames: Sendable {
    private static let interval = Duration.seconds(2)

    /// Log handlers read it from any thread, and cannot await the state.
    private let names = Mutex<[String: String]>([:])

    func follow(_ driver: any ReplicatedState) async throws {
        while true {
            let records = try await driver.read { $0.members + $0.holders }
            update(records.map { ("\($0.peer)", $0.name) })
            try await Task.sleep(for: Self.interval)
        }
    }

    func update(_ holders: [(id: String, name: String)]) {
        let current = Dictionary(holders) { first, _ in first }
        names.withLock { $0 = current }
    }

    /// Adds a field such as `peer_name` beside each field that is the ID of a peer or disk.
    func adding(to fields: Logger.Metadata) -> Logger.Metadata {
        var named = fields
        for (key, value) in fields {
            guard let name = names.withLock({ $0[value.description] }) else { continue }
            named[key + "_name"] = .string(name)
        }
        return named
    }
}

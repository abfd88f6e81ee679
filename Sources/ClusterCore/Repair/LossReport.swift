import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardStorage

/// Collects the corrupt and missing files of a holder, so that an emptied disk needs few commands.
/// Use it from one task.
final class LossReport {
    /// The most files of a batch that are logged by name.
    private static let loggedCount = 16

    private let environment: TransferEnvironment
    private var generations: [CID: Int] = [:]
    private var count = 0

    init(_ environment: TransferEnvironment) { self.environment = environment }

    /// Sends the batch if it is full.
    func add(_ copy: ShardCopyID, isListedAsIntact: Bool, cause: ShardFileError) async throws {
        count += 1
        if count <= Self.loggedCount {
            environment.log.error("local replica is corrupt", metadata: ["error": "\(cause)"])
        }
        if isListedAsIntact { generations[copy.shard] = copy.generation }
        if count >= PinsetState.lossBatchCount { try await send() }
    }

    func send() async throws {
        if count > Self.loggedCount {
            environment.log.error(
                "further local replicas are corrupt or missing",
                metadata: ["count": "\(count - Self.loggedCount)"])
        }
        count = 0
        guard !generations.isEmpty else { return }
        let commands = try await environment.driver.read { [generations, id = environment.id] in
            $0.commands(markingDamaged: generations, on: id)
        }
        for command in commands {
            try await environment.driver.appendPersistently(command, logger: environment.log)
        }
        generations = [:]
    }
}

import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO

/// The file `revoked-tokens`, which keeps a state from a backup from making tokens valid again.
///
/// Each line has a token's digest and the time at which it ends, in milliseconds: 0 for a revoked
/// token. A rotation shortens that time, so tokens that expire are listed too.
package actor RevokedTokens {
    fileprivate typealias Ends = [String: UInt64]

    private let directory: String
    private let driver: any ReplicatedState
    private let facts: FactRecorder
    private let workers: WorkerPool
    private let log: Logger
    /// Serializes changes to the file.
    private let lock = AsyncLock()
    private var saved: Ends = [:]

    init(
        directory: String, driver: any ReplicatedState, facts: FactRecorder, workers: WorkerPool,
        log: Logger
    ) {
        facts.add(EarlierRevocations(directory: directory, driver: driver, workers: workers))
        self.facts = facts
        self.directory = directory
        self.driver = driver
        self.workers = workers
        self.log = log
    }

    /// The tokens of a state that were revoked or rotated after it was saved.
    package static func revived(in state: PinsetState, directory: String) throws -> [TokenRecord] {
        revived(in: state, by: try load(from: directory))
    }

    /// Adds what the disks have recorded to the file of a directory that no daemon uses.
    package static func add(_ facts: [Fact], in directory: String) throws {
        if facts.isEmpty { return }
        let ends = try facts.map(TokenEnd.init).map {
            (Hexadecimal.text($0.digest), $0.end.millisecondsSinceEpoch)
        }
        try save(try load(from: directory).merging(ends, uniquingKeysWith: min), in: directory)
    }

    /// Revokes the revived tokens. Call it before the peer accepts requests, and for a late disk.
    package func start(adding facts: [Fact] = []) async throws {
        await lock.lockIgnoringCancellation()
        defer { lock.unlock() }
        saved = try await workers.run { [directory] in
            try Self.add(facts, in: directory)
            return try Self.load(from: directory)
        }
        for token in try await driver.read({ [saved] in Self.revived(in: $0, by: saved) }) {
            // A refusal means that another peer has just revoked it.
            try await driver.appendPersistently(.removeToken(digest: token.digest), logger: log)
            log.notice(
                "revoked a token that the recovered state had made valid again",
                metadata: ["token": "\(token.id)"])
        }
    }

    /// Adds the state's revocations to the file and the disks. After a disk error, the next call retries.
    package func record() async throws {
        await lock.lockIgnoringCancellation()
        defer { lock.unlock() }
        let current = try await driver.read { state in
            state.tokenEnds.map { (Hexadecimal.text($0.digest), $0.end.millisecondsSinceEpoch) }
        }
        let ends = saved.merging(current, uniquingKeysWith: min)
        guard ends != saved else { return }
        await facts.record()
        do {
            try await workers.run { [directory] in try Self.save(ends, in: directory) }
            saved = ends
        } catch let error as IOError {
            // A revocation must work on a full disk.
            log.warning("cannot record revoked tokens; retrying", metadata: ["error": "\(error)"])
        }
    }

    private static func revived(in state: PinsetState, by ends: Ends) -> [TokenRecord] {
        state.allTokens.filter { token in
            let own = token.end?.millisecondsSinceEpoch ?? .max
            return ends[Hexadecimal.text(token.digest)].map { $0 < own } ?? false
        }
    }

    private static func path(in directory: String) -> String { directory + "/revoked-tokens" }

    private static func save(_ ends: Ends, in directory: String) throws {
        let text = ends.map { "\($0.key) \($0.value)\n" }.sorted().joined()
        try FileSystem.saveFile(path(in: directory), Array(text.utf8), permissions: 0o600)
    }

    fileprivate static func load(from directory: String) throws -> Ends {
        let path = path(in: directory)
        guard try FileSystem.loadStatus(path) != nil else { return [:] }
        let text = String(decoding: try FileSystem.loadFile(path), as: UTF8.self)
        var ends: Ends = [:]
        for (number, line) in text.split(separator: "\n").enumerated() {
            let fields = line.split(separator: " ")
            guard fields.count == 2, let end = UInt64(fields[1]) else {
                throw MalformedRevocation(path: path, line: number + 1)
            }
            ends[String(fields[0])] = end
        }
        return ends
    }
}

/// Passes the file on to new disks, because the state forgets tokens and a recovery may lack them.
private struct EarlierRevocations: FactSource {
    let directory: String
    let driver: any ReplicatedState
    let workers: WorkerPool

    func facts(after index: LogIndex?, _ save: ([Fact]) async throws -> Void) async throws {
        guard index == nil else { return }
        let ends = try await workers.run { try RevokedTokens.load(from: directory) }
        let sequence = try await driver.read { $0.appliedIndex }
        try await save(
            ends.compactMap { text, end in
                guard let digest = Hexadecimal.bytes(text), digest.count == 32 else { return nil }
                return TokenEnd(digest: digest, end: LogTime(millisecondsSinceEpoch: end))
                    .fact(at: sequence)
            })
    }
}

struct MalformedRevocation: Error, CustomStringConvertible {
    let path: String
    let line: Int

    var description: String {
        "line \(line) of \(path) is not a token digest and a time; delete the line, then check "
            + "`ingest-cli tokens ls` for tokens that should be revoked"
    }
}

import AsyncSupport
import Foundation
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// The file `recovery`, which marks a disk that may be newer than its recovered state.
///
/// While it exists, the peer deletes no shard file by itself, and no peer expires or prunes
/// anything. It is not replicated, so it works at every cluster version, and protects a peer that
/// joins the recovered cluster late.
package final class PendingRecovery: Sendable {
    private struct Content: Codable {
        /// Whether the root records have been compared with the recovered state.
        var isSurveyed = false
        var missing: [RecoveryStatus.Item] = []
        /// Where late disks have some of those items.
        var findings: Set<LateFinding> = []
        /// See `RecoveryStatus.unseen`.
        var unseen: [String: String]?
    }

    private let path: String
    private let driver: any ReplicatedState
    private let storage: LocalStorage
    /// `nil` unless a recovery is pending. Probes read it without waiting.
    private let content = Mutex<Content?>(nil)

    /// Serializes the changes that disks make to the file.
    private let lock = AsyncLock()

    init(driver: any ReplicatedState, storage: LocalStorage) {
        path = Self.path(in: storage.store.dataDirectory)
        self.driver = driver
        self.storage = storage
    }

    /// Marks a data directory that no daemon uses. The findings of an unfinished recovery stay.
    package static func begin(in directory: String, unseen: [ClusterFact.Holder] = []) throws {
        var content = try load(path(in: directory)) ?? Content()
        content.isSurveyed = false
        let names = unseen.map { ("\($0.id)", $0.name) }
        content.unseen = (content.unseen ?? [:]).merging(names) { $1 }
        try save(content, to: path(in: directory))
    }

    package var isPending: Bool { content.withLock { $0 != nil } }

    var status: RecoveryStatus? {
        content.withLock { $0.map { RecoveryStatus(missing: $0.missing, unseen: $0.unseen) } }
    }

    func start() async throws {
        let loaded = try await storage.workers.run { [path] in try Self.load(path) }
        content.withLock { $0 = loaded }
    }

    /// Preserves all root records, which the recovered state would overwrite or delete, and notes
    /// what they have that the state lacks. This happens once for each recovery.
    func survey(preservingIn unknown: UnknownFiles) async throws {
        guard var updated = content.withLock({ $0 }), !updated.isSurveyed else { return }
        try await unknown.preserveRecords()
        var missing = Set(updated.missing)
        for id in storage.roots.uploads {
            guard let file = try await loadWithAllClaims(id) else { continue }
            missing.formUnion(try await driver.read { $0.items(missingFrom: file, as: id) })
        }
        updated.missing = missing.sorted { ($0.name, $0.root ?? "") < ($1.name, $1.root ?? "") }
        updated.isSurveyed = true
        try await storage.workers.run { [path, updated] in try Self.save(updated, to: path) }
        content.withLock { [updated] in $0 = updated }
    }

    /// Notes what a late disk has that the state lacks. A finished recovery is then pending
    /// again, on all peers.
    package func add(_ findings: [LateFinding], on holder: PeerID, log: Logger) async throws {
        if findings.isEmpty { return }
        try await save(findings)
        if try await driver.read({ $0.isRecoveryPending }) { return }
        try await driver.appendPersistently(.disk(.renewRecovery(holder)), logger: log)
    }

    /// Follows a recovery that another peer has renewed. The state stands in for the file.
    func followState() async throws {
        try await driver.read { state in
            guard state.isRecoveryPending else { return }
            self.content.withLock { $0 = $0 ?? Content(isSurveyed: true) }
        }
    }

    private func save(_ findings: [LateFinding]) async throws {
        await lock.lockIgnoringCancellation()
        defer { lock.unlock() }
        var updated = content.withLock { $0 } ?? Content(isSurveyed: true)
        updated.findings.formUnion(findings)
        updated.missing = Set(updated.missing + findings.map(\.item)).sorted {
            ($0.name, $0.root ?? "") < ($1.name, $1.root ?? "")
        }
        try await storage.workers.run { [path, updated] in try Self.save(updated, to: path) }
        content.withLock { [updated] in $0 = updated }
    }

    private func loadWithAllClaims(_ id: UploadID) async throws -> RootRecordFile? {
        guard var file = try await storage.roots.loadIfValid(id) else { return nil }
        for claim in file.sequenced?.pin.catalog?.otherClaims ?? [] {
            let other = try await storage.roots.loadIfValid(claim.recordID(on: file.commit.root))
            file.sequenced?.pin.catalog?.claims += other?.claim?.catalog.claims ?? []
        }
        return file
    }

    /// Completes the open uploads whose records show that they were committed. Call it before the
    /// uploads of the previous process are aborted.
    func repeatCommits(log: Logger) async throws {
        var files: [RootRecordFile] = []
        for id in try await driver.read({ $0.allOpenUploads.map(\.id) }) {
            if let file = try await storage.roots.loadIfValid(id) { files.append(file) }
        }
        for command in try await driver.read({ [files] in $0.commits(provenBy: files) }) {
            if let refusal = try await driver.appendPersistently(command, logger: log).refusal {
                log.warning(
                    "cannot repeat a recorded commit; see `ingest-cli health`",
                    metadata: ["cause": "\(refusal)"])
            } else {
                log.notice("repeated a commit that the recovered state had missed")
            }
        }
    }

    /// Omits what the state has by now.
    func refresh() async throws {
        guard content.withLock({ $0?.missing.isEmpty == false }) else { return }
        try await driver.read { state in
            self.content.withLock { content in
                let findings = Dictionary(grouping: content?.findings ?? [], by: \.item)
                content?.missing.removeAll {
                    state.hasRecovered($0) || findings[$0]?.allSatisfy(state.hasSeen) == true
                }
            }
        }
    }

    func finish() async throws {
        try await storage.workers.run { [path] in
            try FileSystem.removeFile(path)
            try FileSystem.synchronizeDirectory(FileSystem.directory(of: path))
        }
        content.withLock { $0 = nil }
    }

    private static func path(in directory: String) -> String { directory + "/recovery" }

    private static func load(_ path: String) throws -> Content? {
        guard try FileSystem.loadStatus(path) != nil else { return nil }
        let bytes = try FileSystem.loadFile(path, byteLimit: RootRecordFile.byteLimit)
        // A corrupt file still marks the recovery, and the survey is repeated.
        return (try? JSONDecoder().decode(Content.self, from: Data(bytes))) ?? Content()
    }

    private static func save(_ content: Content, to path: String) throws {
        try FileSystem.saveFile(path, Array(try JSONEncoder().encode(content)))
    }
}

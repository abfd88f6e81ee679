import Foundation
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardStorage
import Testing

@testable import ClusterCore
@testable import ingestd

extension InProcessAPI {
    /// The setting with which each owner has its own dataset names.
    static let namesByOwner = "# ingestd-format: 2\ncluster:\n  unique-names: false\n"
    /// A directory that exists. No import worker runs, so an import of it stays pending.
    static let share = "file://\(URL(filePath: #filePath).deletingLastPathComponent().path)/"
    static let importsShare = "import:\n  sources: \(share)\n"

    /// Creates a cluster-wide token, which a request then selects with `as: label`.
    func addToken(
        _ label: String, owner: String? = nil,
        scopes: Set<AccessScope> = [.read, .ingest, .manage, .import], writes: [String] = [],
        reads: [String] = [], quota: Int? = nil
    ) async throws {
        var token = TokenRecord(
            Self.token(label), name: owner ?? label, scopes: scopes, quotaByteCount: quota)
        token.datasets = writes.map(NamePattern.init)
        token.readDatasets = reads.map(NamePattern.init)
        if scopes.contains(.import) { token.sources = [Self.share] }
        try await daemon.peer.driver.perform(.addToken(token))
    }

    /// Empties and marks every file of the shards that `GET path` lists, and returns those shards.
    /// The daemon must have no disks.
    @discardableResult
    func loseShards(listedAt path: String) async throws -> [String] {
        let listed = try await send(.get, path).json(IngestAPI.ShardTable.self).shards.map(\.cid)
        let peer = daemon.peer
        for cid in try listed.map({ try CID($0) }) {
            for copy in try await peer.driver.read({ $0.shard(cid)?.copies ?? [] }) {
                let store = peer.storage.store
                for file in store.copies(of: cid).compactMap(store.path(of:)) {
                    try FileManager.default.setAttributes(
                        [.posixPermissions: 0o600], ofItemAtPath: file)
                    try #require(truncate(file, 0) == 0)
                }
                try await peer.driver.perform(
                    .markDamaged(copy.peer, shard: cid, generation: copy.generation))
            }
        }
        return listed
    }

    func health(as label: String) async throws -> HealthReport {
        try await send(.get, "/health/report", as: label).json(HealthReport.self)
    }
}

import ClusterCore
import DatasetIndex
import IngestAPI
import Logging
import Multiformats
import Pinset
import ShardPlanner
import ShardReading

/// The shards that an upload may reuse. The journal stores it, so a resume decides the same way.
struct BaseSelection: Codable, Equatable, Sendable {
    let root: String
    let layout: String
    /// Numbers of the layout's shards that were unavailable or corrupt.
    var excludedShards: [Int]
    /// Whether everything below a reusable block is reusable too.
    var isComplete: Bool
}

/// Finds the earlier version that an upload names, and checks the caller's access to it.
package struct BaseCatalog: Sendable {
    let peer: CommitEnvironment
    let reader: BlockReader

    /// - Parameters:
    ///   - reference: A root CID or a pin name.
    ///   - token: `nil` without access control.
    package func describe(
        _ reference: String, owner: String?, token: TokenRecord?
    ) async throws -> BaseDocument {
        let selection = try await select(reference, owner: owner, token: token).selection
        return BaseDocument(root: selection.root, complete: selection.isComplete)
    }

    /// Loads a base's index. If it is unreadable nothing is reused, so that adding again heals.
    package func open(
        _ reference: String, owner: String?, token: TokenRecord?
    ) async throws -> UploadBase {
        let found = try await select(reference, owner: owner, token: token)
        do {
            return try await load(found.selection)
        } catch {
            try Task.checkCancellation()
            let current = try await select(reference, owner: owner, token: token)
            if current.selection.layout != found.selection.layout {
                return try await open(reference, owner: owner, token: token)
            }
            peer.log.warning(
                "cannot read the index of a base; none of its blocks are reused",
                metadata: ["root": "\(found.selection.root)", "error": "\(error)"])
            var empty = found.selection
            empty.excludedShards = Array(0..<found.shardCount)
            empty.isComplete = false
            return try await load(empty)
        }
    }

    func load(_ selection: BaseSelection) async throws -> UploadBase {
        guard let layout = UploadID(selection.layout) else { throw BaseError.changed }
        let excluded = Set(selection.excludedShards)
        let shards = try await peer.driver.read { $0.shardCIDs(ofUpload: layout) }
        let reusable = shards.indices.filter { !excluded.contains($0) }.map { shards[$0] }
        var index: IndexReader?
        if !reusable.isEmpty {
            index = try await reader.indexes.load(root: CID(selection.root), layout: layout)
        }
        return try UploadBase(
            selection, layout: layout, reusable: reusable, index: index, reader: reader.shards)
    }

    private func select(
        _ reference: String, owner: String?, token: TokenRecord?
    ) async throws -> (selection: BaseSelection, shardCount: Int) {
        try await peer.versions.require(version: 2, for: "uploading with a base")
        return try await peer.driver.read { state in
            let pin = try Self.resolve(reference, owner: owner, token: token, in: state)
            let reusable = Set(state.reusableShardNumbers(ofLayout: pin.upload))
            let excluded = (0..<pin.shardCount).filter { !reusable.contains($0) }
            let selection = BaseSelection(
                root: pin.root.description, layout: pin.upload.description,
                excludedShards: excluded,
                isComplete: excluded.isEmpty && pin.layout.hasOnlyReachableBlocks)
            return (selection, pin.shardCount)
        }
    }

    /// A name selects its newest version with a reusable shard, preferring the caller's own pins.
    private static func resolve(
        _ reference: String, owner: String?, token: TokenRecord?, in state: PinsetState
    ) throws(BaseError) -> RootRecord {
        let canRead = token?.mayListAllPins ?? true
        // Text that is not a CID is a name.
        if let cid = try? CID(reference) {
            guard let pin = state.root(cid) else { throw .notFound(reference) }
            guard token?.maySee(ownedBy: pin.owner) != false else { throw .forbidden(reference) }
            return pin
        }
        let named = state.versions(named: reference, owner: owner)
        let own = named.filter { $0.owner == token?.owner }
        let versions = own.isEmpty && canRead ? named : own
        guard let newest = versions.first else { throw .notFound(reference) }
        let owners = Set(versions.map { $0.owner ?? PinsetState.noOwner })
        guard owners.count == 1 else { throw .severalOwners(reference, owners.sorted()) }
        return versions.first { !state.reusableShardNumbers(ofLayout: $0.upload).isEmpty } ?? newest
    }
}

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

/// How a request names its base.
package enum BaseName: Sendable {
    /// A root CID, a name, `NAME@7` or `NAME@TAG`. `owner` selects among the owners of the name.
    case reference(String, owner: String?)
    /// The caller's own dataset with exactly this name, which is the default base of an add.
    case ownDataset(String)
}

/// Finds the earlier version that an upload names, and checks the caller's access to it.
package struct BaseCatalog: Sendable {
    let peer: CommitEnvironment
    let reader: BlockReader

    /// - Parameter token: `nil` without access control.
    package func describe(_ name: BaseName, token: TokenRecord?) async throws -> BaseDocument {
        let selection = try await select(name, token: token).selection
        return BaseDocument(root: selection.root, complete: selection.isComplete)
    }

    /// Loads a base's index. If it is unreadable nothing is reused, so that adding again heals.
    package func open(_ name: BaseName, token: TokenRecord?) async throws -> UploadBase {
        let found = try await select(name, token: token)
        do {
            return try await load(found.selection)
        } catch {
            try Task.checkCancellation()
            let current = try await select(name, token: token)
            if current.selection.layout != found.selection.layout {
                return try await open(name, token: token)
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
        _ name: BaseName, token: TokenRecord?
    ) async throws -> (selection: BaseSelection, shardCount: Int) {
        try await peer.versions.require(version: 2, for: "uploading with a base")
        return try await peer.driver.read { state in
            let pin = try Self.resolve(name, token: token, in: state)
            // The blocks that the root does not link to may have come with another dataset's CAR.
            let isHidden = token?.isRestricted == true && !pin.layout.hasOnlyReachableBlocks
            let reusable = isHidden ? [] : Set(state.reusableShardNumbers(ofLayout: pin.upload))
            let excluded = (0..<pin.shardCount).filter { !reusable.contains($0) }
            let selection = BaseSelection(
                root: pin.root.description, layout: pin.upload.description,
                excludedShards: excluded,
                isComplete: excluded.isEmpty && pin.layout.hasOnlyReachableBlocks)
            return (selection, pin.shardCount)
        }
    }

    private static func resolve(
        _ base: BaseName, token: TokenRecord?, in state: PinsetState
    ) throws(BaseError) -> RootRecord {
        switch base {
        case .ownDataset(let name):
            guard token?.admits(name: name) != false,
                let pin = state.newestReusableVersion(named: name, owner: token?.owner)
            else { throw .notFound(name) }
            return pin
        case .reference(let text, let owner):
            let found = try resolution(of: text, owner: owner, token: token, in: state)
            if found.name == text,
                let pin = state.newestReusableVersion(named: text, owner: found.owner)
            {
                return pin
            }
            // A version's own layout shares shards with the other versions of its dataset.
            if let pin = found.claim.flatMap({ state.record(of: $0) }) { return pin }
            if let pin = state.ownPin(found.root, of: token) { return pin }
            // A restricted token must not learn which other roots exist.
            let exists = token?.isRestricted != true && state.root(found.root) != nil
            throw exists ? .forbidden(text) : .notFound(text)
        }
    }

    private static func resolution(
        of text: String, owner: String?, token: TokenRecord?, in state: PinsetState
    ) throws(BaseError) -> Resolution {
        do {
            // A reference without a path has only one meaning.
            return try state.resolve(text, owner: owner, for: token)[0]
        } catch {
            switch error {
            case .unknown, .unknownVersion(_, .latest): throw .notFound(text)
            case .unknownVersion, .needsVersion3: throw .unknownVersion(text)
            case .severalOwners(let name, let owners): throw .severalOwners(name, owners)
            }
        }
    }
}

extension PinsetState {
    /// The newest version that has a reusable shard, or else the newest one.
    fileprivate func newestReusableVersion(named name: String, owner: String?) -> RootRecord? {
        let isReusable = { (pin: RootRecord) in !reusableShardNumbers(ofLayout: pin.upload).isEmpty
        }
        // The usual case must not cost time for each version.
        if let id = dataset(named: name, owner: owner)?.id,
            let newest = version(.latest, of: id).flatMap({ record(of: $0) }), isReusable(newest)
        {
            return newest
        }
        let all = versions(named: name, owner: owner ?? Self.noOwner).filter { $0.owner == owner }
        return all.first(where: isReusable) ?? all.first
    }
}

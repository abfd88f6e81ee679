import ClusterCore
import DatasetIndex
import IngestAPI
import Logging
import Multiformats
import Pinset
import ShardPlanner
import ShardReading

/// The shards that an upload may reuse. The journal stores it, so a resume decides the same way.
package struct BaseSelection: Codable, Equatable, Sendable {
    let root: String
    let layout: String
    /// Numbers of the layout's shards that were unavailable or corrupt.
    var excludedShards: [Int]
    /// Whether every block that the root reaches is reusable, and the layout has no others from a
    /// CAR.
    package var isComplete: Bool
    /// The base is a stack whose other blocks the caller may not see.
    var isReachableOnly: Bool?
    /// The `BaseHold` that keeps the layers, if the layout has been deleted.
    var heldBy: String?

    var hold: UploadID? { heldBy.flatMap { UploadID($0) } }
}

/// A base as the state has it at one moment.
private struct FoundBase: Sendable {
    let selection: BaseSelection
    let access: BaseHold.Access
    let layers: [UploadID]
    /// At least the number of its distinct shards.
    let shardCount: Int

    /// - Parameter hold: Keeps the layers of a layout that has been deleted.
    init(
        _ layout: UploadID, _ access: BaseHold.Access, heldBy hold: UploadID?, in state: PinsetState
    ) {
        layers = hold.flatMap(state.upload)?.baseLayers ?? state.layers(of: layout)
        shardCount = layers.compactMap(state.layer).reduce(0) { $0 + $1.shardCount }
        let excluded =
            access.isHidden
            ? Array(0..<shardCount)
            : state.unusableShardNumbers(of: hold == nil ? [layout] : layers)
        selection = BaseSelection(
            root: access.root, layout: layout.description, excludedShards: excluded,
            isComplete: excluded.isEmpty && access.hasOnlyReachableBlocks,
            isReachableOnly: access.isReachableOnly ? true : nil, heldBy: hold?.description)
        self.access = access
    }

    func hasOtherLayers(than other: FoundBase) -> Bool {
        selection.layout != other.selection.layout || selection.heldBy != other.selection.heldBy
            || layers != other.layers
    }
}

/// What a selection refers to in the state.
struct BaseSource: Sendable {
    let root: CID
    let layout: UploadID
    /// Empty if no shard is reusable.
    var layers: [IndexedLayer]
    var excluded: Set<CID> = []

    var isFlat: Bool { layers.map(\.id) == [layout] }
}

/// How a request names its base.
package enum BaseName: Sendable {
    /// A root CID, a name, `NAME@7` or `NAME@TAG`. `owner` selects among the owners of the name.
    case reference(String, owner: String?)
    /// The same for a CAR, which may omit the blocks of a version that has been removed since it was
    /// made. That version serves for as long as it can be restored, or the upload that the CAR
    /// continues holds it.
    case ofArchive(String, owner: String?, continuing: UploadID?)
    /// The caller's own dataset with exactly this name, which is the default base of an add.
    case ownDataset(String)
}

/// Finds the earlier version that an upload names, and checks the caller's access to it.
package struct BaseCatalog: Sendable {
    let peer: CommitEnvironment
    package let reader: BlockReader

    /// - Parameter token: `nil` without access control.
    package func describe(_ name: BaseName, token: TokenRecord?) async throws -> BaseDocument {
        let selection = try await select(name, token: token).selection
        return BaseDocument(root: selection.root, complete: selection.isComplete)
    }

    /// Opens a base for lookups. If its index is unreadable nothing is reused, so that adding again
    /// heals.
    package func open(_ name: BaseName, token: TokenRecord?) async throws -> UploadBase {
        try await withSelection(name, token: token) { selection, access in
            let base = try await load(selection)
            base.access = access
            return base
        }
    }

    /// Lists a base's blocks, which takes time in proportion to their number.
    package func list(_ name: BaseName, token: TokenRecord?) async throws -> (
        base: BaseDocument, keys: ReusableKeys
    ) {
        try await withSelection(name, token: token) { selection, _ in
            let keys = try await keys(of: selection)
            return (BaseDocument(root: selection.root, complete: selection.isComplete), keys)
        }
    }

    /// - Parameter upload: An open upload with this base, whose layers outlive a merge.
    package func load(_ selection: BaseSelection, heldBy upload: UploadID? = nil) async throws
        -> UploadBase
    {
        let source = try await source(of: selection, heldBy: upload)
        return UploadBase(
            selection, source, index: try await index(of: source, selection), driver: peer.driver,
            reader: reader)
    }

    /// The dead nodes of a stack are left out, because the blocks below them may be gone.
    private func keys(of selection: BaseSelection) async throws -> ReusableKeys {
        let source = try await source(of: selection, heldBy: nil)
        guard !source.layers.isEmpty else { return try ReusableKeys(nil, excluding: []) }
        let index =
            source.isFlat
            ? try await reader.indexes.load(root: source.root, layout: source.layout)
            : try await reader.indexes.load(reachableFrom: source.root, layers: source.layers)
        return try await peer.storage.workers.run {
            try ReusableKeys(index, excluding: source.excluded)
        }
    }

    private func index(of source: BaseSource, _ selection: BaseSelection) async throws
        -> IndexHandle?
    {
        guard !source.layers.isEmpty else { return nil }
        if selection.isReachableOnly == true {
            return reader.indexes.open(
                try await reader.indexes.load(reachableFrom: source.root, layers: source.layers),
                of: IndexedLayer(id: source.layout, root: source.root))
        }
        let index = try await peer.driver.read { [reader] in
            reader.indexes.openForReuse(source.root, layers: source.layers, in: $0)
        }
        // With a lost shard, a corrupt page that appears during the upload could not be replaced.
        try await source.excluded.isEmpty ? index.probe() : index.download()
        return index
    }

    private func source(of selection: BaseSelection, heldBy upload: UploadID?) async throws
        -> BaseSource
    {
        guard let layout = UploadID(selection.layout) else { throw BaseError.changed }
        let root = try CID(selection.root)
        return try await peer.driver.read { state in
            let held = (selection.hold ?? upload).flatMap { state.upload($0)?.baseLayers } ?? []
            let ids = held.isEmpty ? state.layers(of: layout) : held
            let layers =
                ids == [layout] ? [IndexedLayer(id: layout, root: root)] : state.indexedLayers(ids)
            var source = BaseSource(root: root, layout: layout, layers: layers)
            guard !selection.excludedShards.isEmpty else { return source }
            let shards = state.distinctShards(of: ids)
            source.excluded = Set(
                selection.excludedShards.filter(shards.indices.contains).map { shards[$0] })
            if source.excluded.count == shards.count { source.layers = [] }
            return source
        }
    }

    /// Starts over if the base's layers were replaced meanwhile.
    private func withSelection<Value>(
        _ name: BaseName, token: TokenRecord?,
        _ body: (BaseSelection, BaseHold.Access) async throws -> Value
    ) async throws -> Value {
        let found = try await select(name, token: token)
        do {
            return try await body(found.selection, found.access)
        } catch {
            try Task.checkCancellation()
            if try await select(name, token: token).hasOtherLayers(than: found) {
                return try await withSelection(name, token: token, body)
            }
            peer.log.warning(
                "cannot read the index of a base; none of its blocks are reused",
                metadata: ["root": "\(found.selection.root)", "error": "\(error)"])
            var empty = found.selection
            empty.excludedShards = Array(0..<found.shardCount)
            empty.isComplete = false
            return try await body(empty, found.access)
        }
    }

    private func select(_ name: BaseName, token: TokenRecord?) async throws -> FoundBase {
        try await peer.driver.read { state in
            if case .ofArchive(let root, _, let predecessor?) = name,
                let hold = try BaseHold(of: predecessor, on: root, token: token, in: state)
            {
                let keeper = state.hasContent(of: hold.layout) ? nil : hold.upload
                return FoundBase(hold.layout, hold.access, heldBy: keeper, in: state)
            }
            let pin = try Self.resolve(name, token: token, in: state)
            let seesAll = token.map { state.maySeeIndexedBlocks(of: pin.layout, with: $0) } ?? true
            let access = BaseHold.Access(
                root: pin.root.description,
                hasOnlyReachableBlocks: pin.layout.hasOnlyReachableBlocks,
                // The blocks that the root does not link to may have come with another dataset's CAR.
                isHidden: token?.isRestricted == true && !pin.layout.hasOnlyReachableBlocks,
                isReachableOnly: !pin.layout.layers.isEmpty && !seesAll)
            return FoundBase(pin.upload, access, heldBy: nil, in: state)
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
        case .ofArchive(let text, let owner, _):
            // Text that is no CID is a name, which means a live version.
            let removed = (try? CID(text)).flatMap { state.ownRemovedPin($0, of: token) }
            if let removed { return removed }
            return try resolve(.reference(text, owner: owner), token: token, in: state)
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
            case .unknownVersion: throw .unknownVersion(text)
            case .severalOwners(let name, let owners): throw .severalOwners(name, owners)
            }
        }
    }
}

extension PinsetState {
    /// The shards of layouts or layers, in the order that `BaseSelection` numbers them.
    func distinctShards(of ids: [UploadID]) -> [CID] {
        var seen: Set<CID> = []
        return ids.flatMap { shardCIDs(ofUpload: $0) }.filter { seen.insert($0).inserted }
    }

    fileprivate func unusableShardNumbers(of ids: [UploadID]) -> [Int] {
        let unusable = Set(ids.flatMap { unusableShards(ofLayout: $0) })
        guard !unusable.isEmpty else { return [] }
        let shards = distinctShards(of: ids)
        return shards.indices.filter { unusable.contains(shards[$0]) }
    }

    /// A root of which the caller has a restorable version or pin, and sees no live one.
    fileprivate func ownRemovedPin(_ cid: CID, of token: TokenRecord?) -> RootRecord? {
        guard ownPin(cid, of: token) == nil else { return nil }
        let own = claims(on: cid).first {
            $0.owner == token?.owner && token?.maySee($0.options) != false
        }
        return own.flatMap { record(of: $0) }
    }

    /// The newest version that has a reusable shard, or else the newest one.
    fileprivate func newestReusableVersion(named name: String, owner: String?) -> RootRecord? {
        let isReusable = { (pin: RootRecord) in
            unusableShards(ofLayout: pin.upload).count < pin.shardCount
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

import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// What a root record on disk says besides its shards.
struct RecordedUse {
    /// The root that a rebuild would pin.
    var root: CID?
    /// `nil` for a record that precedes its commit, and for one without a root.
    var pin: SavedPin?
    var write: SavedWrite?
    /// Set in the record of a single claim.
    var claim: SavedCatalog?
    var index: RecordedIndex?

    var catalog: SavedCatalog? { pin?.catalog ?? claim }
    var isSequenced: Bool { pin != nil || root == nil }

    /// The layers whose records a rebuild needs together with this one.
    var layers: [UploadID] {
        let stacked: [UploadID] = pin?.record.layouts.flatMap(\.layers) ?? []
        let attributes: [UploadID] = catalog?.claims.flatMap(\.attributeLayers) ?? []
        return stacked + attributes + (write?.write.layers ?? [])
    }
}

extension RecordedUse {
    init(_ file: RootRecordFile) {
        self.init(
            root: file.layer == nil && file.claim == nil ? file.commit.root : nil,
            pin: file.sequenced?.pin, write: file.layer?.write, claim: file.claim?.catalog,
            index: file.index)
    }
}

/// What the root record of a layout, a layer or a claim must contain.
///
/// Every record describes its datasets and owners as they were when it was written. Only that of a
/// dataset's newest version is kept current, so an add rewrites no other record. Without a version,
/// the last write of each draft takes its place.
struct WantedRecord {
    let content: RootRecordFile.Content
    private let index: RecordedIndex?
    /// The datasets that this record must describe as they are now.
    private let currentDatasets: [Dataset]

    /// `nil` if nothing uses the record.
    init?(_ id: UploadID, in state: PinsetState) {
        guard let content = RootRecordFile.Content(id, in: state) else { return nil }
        self.content = content
        index = content.listsShards(of: id) ? state.recordedIndex(of: id) : nil
        switch content {
        case .pin(let sequenced):
            currentDatasets = SequencedClaims(sequenced)?.datasetsOfNewestVersions ?? []
        case .claim(let sequenced): currentDatasets = sequenced.datasetsOfNewestVersions
        case .layer(let layer):
            guard let saved = layer.write,
                state.draft(saved.draft.id)?.writes.last == saved.write,
                state.version(.latest, of: saved.dataset.id, in: .pinnedOrRemoved) == nil
            else {
                currentDatasets = []
                return
            }
            currentDatasets = [saved.dataset]
        }
    }

    var use: RecordedUse {
        switch content {
        case .pin(let sequenced): RecordedUse(root: sequenced.pin.record.root, pin: sequenced.pin)
        case .layer(let layer): RecordedUse(write: layer.write)
        case .claim(let sequenced): RecordedUse(claim: sequenced.catalog)
        }
    }

    func isSatisfied(by stored: RecordedUse) -> Bool {
        let wanted = use
        let datasets = stored.catalog?.datasets ?? stored.write.map { [$0.dataset] } ?? []
        let saved = Dictionary(datasets.map { ($0.id, $0) }) { first, _ in first }
        return stored.root == wanted.root && stored.pin?.record == wanted.pin?.record
            && stored.pin?.removedUntil == wanted.pin?.removedUntil && stored.index == index
            && Self.isSame(stored.catalog, wanted.catalog)
            && Self.isSame(stored.write, wanted.write)
            && currentDatasets.allSatisfy { saved[$0.id] == $0 }
    }

    /// Whether writing this record erases a pin or a draft write.
    func ends(_ stored: RecordedUse) -> Bool {
        let wanted = use
        return stored.root != nil && wanted.root == nil
            || stored.write != nil && wanted.write == nil
    }

    private static func isSame(_ left: SavedCatalog?, _ right: SavedCatalog?) -> Bool {
        left?.claims == right?.claims && left?.otherClaims == right?.otherClaims
            && left?.owners.map(\.name) == right?.owners.map(\.name)
    }

    private static func isSame(_ left: SavedWrite?, _ right: SavedWrite?) -> Bool {
        left?.write == right?.write && left?.dataset.name == right?.dataset.name
            && left?.dataset.owner == right?.dataset.owner
            && left?.owner?.name == right?.owner?.name
    }
}

extension SequencedClaims {
    fileprivate var datasetsOfNewestVersions: [Dataset] {
        catalog.datasets.filter { dataset in draftBounds.contains { $0.dataset == dataset.id } }
    }
}

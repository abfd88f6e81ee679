import DatasetEditing
import Logging
import Multiformats
import Pinset
import ShardPlanner
import ShardReading
import Synchronization

/// Where the attributes of a version are, at one position of the log.
struct AttributeBasis: Sendable {
    let claim: Claim
    /// Selects what the dataset shows, which includes later edits that changed only attributes.
    let isCurrent: Bool
    /// Set for a version that has not been migrated from its dataset's table.
    let table: AttributeTable.Basis?

    init(_ claim: Claim, isCurrent: Bool, in state: PinsetState) {
        self.claim = claim
        self.isCurrent = isCurrent
        table = AttributeTable.Basis(of: claim, in: state)
    }

    var attributes: VersionAttributes? {
        isCurrent ? claim.currentAttributes : claim.version?.attributes
    }

    /// The stacks that have their blocks.
    var stacks: [UploadID] { table?.draft.writes.map(\.id) ?? attributes.map { [$0.id] } ?? [] }
}

/// The attributes of one version for one request. It reads nothing before the first lookup.
///
/// If they are lost, every file has the version's date and no attribute. If a peer that is down may
/// have them, a lookup fails instead, because clients would take the other ETags for changes.
final class StoredAttributes: AttributeSource {
    private let basis: AttributeBasis
    private let store: AttributeStore
    /// A lock, because concurrent tasks may share a view.
    private let opened = Mutex<(any AttributeSource)?>(nil)

    init(_ basis: AttributeBasis, in store: AttributeStore) {
        self.basis = basis
        self.store = store
    }

    var hasAttributes: Bool { basis.table != nil || basis.attributes?.tree?.hasAttributes == true }

    func record(at path: EditPath, file: CID?) async throws -> PathRecord {
        do {
            return try await source().record(at: path, file: file)
        } catch  where error.isDamage && (error as? BlockUnavailable)?.isTemporary != true {
            guard try await !store.isOutdated(basis) else { throw error }
            store.peer.log.warning(
                "cannot read the attributes of a version; serving its files without them",
                metadata: ["version": "\(basis.claim.reference)", "error": "\(error)"])
            let empty = PathRecord(time: basis.claim.createdAt.milliseconds)
            opened.withLock { $0 = empty }
            return empty
        }
    }

    private func source() async throws -> any AttributeSource {
        if let source = opened.withLock({ $0 }) { return source }
        // No file of a fixed version is newer than that version.
        let latest =
            basis.isCurrent ? AttributeStore.latestTime : basis.claim.createdAt.milliseconds
        let source: any AttributeSource =
            if let table = basis.table {
                try await AttributeTable(table, latestTime: latest, in: store)
            } else {
                try await store.tree(basis.attributes, of: basis.claim, latestTime: latest)
            }
        opened.withLock { $0 = source }
        return source
    }
}

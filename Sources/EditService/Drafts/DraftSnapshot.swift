import DatasetEditing
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

/// Names a draft, which need not exist.
package struct DraftAddress: Hashable, Sendable {
    /// The internal drafts of S3 multipart uploads begin with it.
    package static let multipartPrefix = ".s3-"

    package let dataset: String
    package let owner: String?
    package let name: String
    /// Takes precedence over the dataset's name.
    private var id: DatasetID?

    package init(dataset: String, owner: String?, name: String) {
        self.dataset = dataset
        self.owner = owner
        self.name = name
    }

    init(_ destination: EditDestination) {
        guard let name = destination.draft else { preconditionFailure("no draft is named") }
        self.init(destination.options, draft: name)
    }

    /// - Parameter draft: `nil` addresses only the newest version.
    package init(_ options: UploadOptions, draft: String?) {
        self.init(dataset: options.name, owner: options.owner, name: draft ?? "")
        id = options.request?.dataset
    }

    package init(_ name: String, of dataset: Dataset) {
        self.init(dataset: dataset.name, owner: dataset.owner, name: name)
        id = dataset.isRemoved ? nil : dataset.id
    }

    /// - Throws: If the address has an ID, and that dataset was removed or transferred.
    func dataset(in state: PinsetState) throws -> Dataset? {
        let found = state.dataset(id, orNamed: dataset, owner: owner)
        guard found != nil || id == nil else {
            throw CommandRefused(refusal: .catalog(.datasetGone(dataset)))
        }
        return found
    }

    /// A table is an internal draft that maps paths to attributes. Its runs do not link to the
    /// files that they name, so it holds no payload.
    static func isTable(_ name: String) -> Bool { name.hasPrefix(".table") }
}

/// A draft over the newest version of its dataset, at one position of the log.
package struct DraftSnapshot: Sendable {
    /// The part that comes from the replicated state.
    struct Basis: Sendable {
        let dataset: Dataset?
        let draft: Draft?
        let position: DraftPosition
        /// The log index at which a write to the dataset was last committed or discarded.
        let lastDraftEnd: Int
        /// `nil` for an internal draft, which has no version beneath it.
        let root: CID?
        let layers: [IndexedLayer]
        /// Whether its changes record what they replace. The commit of S3's draft never conflicts.
        let recordsBases: Bool
        /// Those of the version beneath the draft.
        let attributes: AttributeBasis?
        /// Only for a multipart upload, whose writes are independent and can be sent again. Its view
        /// omits those that are lost or on failed disks.
        var lostShards: Set<CID> = []

        init(_ address: DraftAddress, in state: PinsetState) throws {
            dataset = try address.dataset(in: state)
            position = state.draftPosition(of: address.name, in: dataset?.id)
            lastDraftEnd = dataset.map { state.lastDraftEnd(of: $0.id) } ?? 0
            let id = dataset.map { DraftID(dataset: $0.id, name: address.name) }
            draft = id.flatMap(state.draft)
            recordsBases =
                state.recordsDraftHistory && address.name != DraftID.objects
                && !address.name.hasPrefix(".")
            root = id.flatMap(state.record(beneath:))?.root
            layers = id.map { state.indexedLayers(of: $0, with: nil) } ?? []
            attributes = id.flatMap(state.version(beneath:)).map {
                AttributeBasis($0, isCurrent: true, in: state)
            }
            if address.name.hasPrefix(DraftAddress.multipartPrefix), let draft {
                lostShards = state.lostShards(of: draft, without: state.failedDisks)
            }
        }
    }

    let basis: Basis
    package internal(set) var view: DraftView
    /// Reads the blocks of the version and the draft. It follows later merges and commits.
    package let content: DatasetReader

    package var dataset: Dataset? { basis.dataset }
    package var draft: Draft? { basis.draft }
    package var position: DraftPosition { basis.position }
    /// The root of the newest version. An internal draft has none.
    package var root: CID? { basis.root }
    package var version: Claim? { basis.attributes?.claim }

    /// The version that the changes of a write are based on; `nil` if the draft does not record that.
    func basisOfChanges() async throws -> PathWalker? {
        basis.recordsBases ? try await PathWalker(root: root, reader: view.reader) : nil
    }

    /// Finds the parts of a multipart upload that have lost data.
    package var lostParts: VersionLosses {
        VersionLosses(shards: basis.lostShards, content: content)
    }
}

extension PinsetState {
    /// The layers of a draft and of the version beneath it.
    ///
    /// - Parameter earlier: The root of a version that was the newest, and may still be stored.
    func indexedLayers(of id: DraftID, with earlier: CID?) -> [IndexedLayer] {
        let newest = record(beneath: id)
        var holders = [newest?.upload].compactMap { $0 } + (draft(id)?.writes.map(\.id) ?? [])
        guard let earlier, earlier != newest?.root, let pin = storedRoot(earlier) else {
            return holders.flatMap(indexedLayers(of:))
        }
        holders.append(pin.upload)
        var seen: Set<UploadID> = []
        return holders.flatMap(indexedLayers(of:)).filter { seen.insert($0.id).inserted }
    }

    fileprivate func record(beneath id: DraftID) -> RootRecord? {
        version(beneath: id).flatMap { record(of: $0) }
    }

    fileprivate func version(beneath id: DraftID) -> Claim? {
        id.isInternal ? nil : version(.latest, of: id.dataset)
    }
}

import ClusterCore
import DatasetEditing
import EditService
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import ShardReading

/// The last step of an upload with a target: its root becomes an entry of a dataset.
struct UploadEdit {
    let editor: DatasetEditor
    let path: DatasetPath
    private(set) var destination: EditDestination
    private let condition: EntryCondition?
    var terms = PutTerms()

    /// - Parameter plan: Of the upload that has the payload.
    init(_ target: UploadTarget, allowsBase: Bool, plan: CommitMachine.Plan, editor: DatasetEditor)
    {
        var options = plan.options
        (options.base, options.sources, options.expectedByteCount) = (nil, [], nil)
        self.editor = editor
        path = target.path
        destination = EditDestination(
            options: options, intent: plan.intent, quotaByteCount: plan.quotaByteCount)
        condition = target.condition
        destination.conditions.draftIdentity = target.draftIdentity
        terms.addsOnly = target.addsOnly
        terms.seenVersion = target.seenVersion
        terms.keepsAllBlocks = !allowsBase
    }

    /// The link to the entry that a version has at the edit's path.
    func target(in root: CID, of content: DatasetReader) async throws -> DagPBLink? {
        try await editor.drafts.reader.tree(content).entry(at: EditPath(path), in: root).map {
            DagPBLink(cid: $0.cid, name: [], tsize: $0.cumulativeByteCount)
        }
    }

    /// - Parameter fileCount: The files of a form.
    func put(
        _ entry: ImportedEntry, of content: any UploadContent, fileCount: Int,
        from payload: Payload,
        reuse: AddedOutput.Reuse? = nil, omittingBlocksOf layers: [IndexedLayer] = []
    ) async throws -> UploadResult {
        let archive = content.archiveSummary
        guard archive?.otherRoots.isEmpty != false else { throw DatasetEditError.severalRoots }
        // The root of a CAR has no name that it could keep below the path.
        guard !path.endsInSlash || entry.kind == .directory else {
            throw EditError.typeConflict(
                try EditPath(path), existing: .directory, needed: entry.kind)
        }
        var destination = destination
        destination.conditions.require(condition, at: try EditPath(path))
        let outcome = try await editor.put(
            entry.cid, totals: archive == nil ? (fileCount, content.contentByteCount) : nil,
            from: payload, reusedByteCount: reuse?.reusedByteCount ?? 0, omittingBlocksOf: layers,
            at: EditPath(path),
            in: destination, on: terms)
        let root = outcome.root.map {
            ImportedEntry(
                path: [], cid: $0.cid, cumulativeByteCount: $0.cumulativeByteCount,
                fileByteCount: 0,
                kind: .directory)
        }
        var result = UploadResult(entry: root ?? entry, reuse: reuse, archive: archive)
        result.unpacked = content.unpackedTotals
        result.edit = outcome.document
        result.fileCount = archive == nil ? fileCount : nil
        result.contentByteCount = content.contentByteCount
        result.storedByteCount = payload.memoryByteCount
        result.dataset = outcome.document.version.map {
            AddedVersion(
                name: outcome.document.dataset, version: $0, created: outcome.document.changed)
        }
        return result
    }
}

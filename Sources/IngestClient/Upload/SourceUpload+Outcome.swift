import FileImport
import Importer
import IngestAPI
import Multiformats

extension SourceUpload {
    package struct Outcome: Sendable {
        package var root: ImportedEntry
        package let omissions: [WalkOmissions]
        /// `nil` without a base.
        package var version: VersionSummary?
        /// The further roots of a CAR, which are pinned too.
        package var otherRoots: [CID] = []
        /// `nil` without a name.
        package var dataset: AddedVersion?
        /// Set for an upload with a target.
        package var edit: EditDocument?
        package var compression: CompressedSizes?
        /// The files of the source and their size; unknown for a CAR.
        package var totals = AddParameters().totals
        package var sentByteCount = 0
    }

    /// - Throws: If the service has stored another root than the source has.
    func outcome(of plan: VersionPlan, _ response: AddedOutput, sentByteCount: Int) throws
        -> Outcome
    {
        try verify(response, hasRoot: plan.root.cid)
        if let warning = response.warning { context.notify("warning: \(warning)") }
        var outcome = Outcome(root: plan.root, omissions: plan.omissions, version: plan.summary)
        outcome.otherRoots = try (response.otherRoots ?? []).map { try CID($0) }
        outcome.dataset = response.dataset
        outcome.edit = response.edit
        outcome.compression = response.compression
        outcome.sentByteCount = sentByteCount
        if let totals = plan.content.totals {
            outcome.totals = totals
        } else {
            // Only the service follows the links of a CAR.
            outcome.root.cumulativeByteCount = response.size ?? 0
            if let stored = response.storedBytes, let reused = response.reusedBytes {
                outcome.version?.storedByteCount = stored
                outcome.version?.reusedByteCount = reused
            }
        }
        return outcome
    }

    /// Completes the response of a commit if it was lost. The numbers of an edit's entries are lost
    /// with it.
    func completeLostResponse(_ response: inout AddedOutput, of upload: String, entry: CID)
        async throws
    {
        let lacksEdit = parameters.target != nil && response.edit?.entry == nil
        let isLost = response.size == nil && response.dataset == nil
        guard lacksEdit || isLost && !parameters.pin.name.isEmpty else { return }
        let status = try await context.retrying { try await client.upload(upload) }
        response.dataset = status.dataset
        guard let target = parameters.target else {
            response.warning = status.warning
            return
        }
        var edit = EditDocument(
            dataset: status.dataset?.name ?? parameters.pin.name, draft: target.draft,
            changed: status.dataset?.created ?? true)
        // The completing request carried this root, and the service compared it with its own.
        edit.entry = entry.description
        edit.warning = status.warning
        if edit.draft == nil {
            edit.version = status.dataset?.version
            edit.root = status.root
        }
        response.edit = edit
    }

    private func verify(_ response: AddedOutput, hasRoot root: CID) throws {
        let text = (parameters.target == nil ? response.cid : response.edit?.entry) ?? "(none)"
        // A text that is no CID is a different root, whatever else is wrong with it.
        guard (try? CID(text))?.asV1 != root.asV1 else { return }
        if parameters.target != nil {
            throw VerificationError.differentEntry(ours: root, service: text)
        }
        throw VerificationError.differentRoot(ours: root, service: text)
    }
}

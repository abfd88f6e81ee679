import DatasetEditing
import EditService
import IngestAPI
import Pinset

/// Authorizes edits, and applies the dataset's policy and CID options to them.
extension UploadMaker {
    /// Where and how a token writes to the dataset or draft that the parameters name.
    ///
    /// - Parameters:
    ///   - parameters: Their target has the draft, and says whether the profile is explicit.
    ///   - owner: Replaces the token's owner. The caller must have authorized that.
    ///   - defaultCIDOptions: For a dataset that has no content yet.
    package func destination(
        for parameters: AddParameters, by token: TokenRecord?, owner: String? = nil,
        defaultCIDOptions: String? = nil
    ) async throws -> EditDestination {
        let draft = parameters.target?.draft
        if draft != nil, parameters.pin.expiry != nil {
            throw ParameterError.contradiction("an expiry", "draft", advice: "drafts do not expire")
        }
        let isTemporary = parameters.target?.isTemporary == true
        if isTemporary { try await checkMayBeTemporary(draft) }
        var options = try await options(for: parameters, by: token, owner: owner)
        let known = try await editor.cidOptions(for: DraftAddress(options, draft: draft))
        let adopted = try known.adopted(by: parameters, default: defaultCIDOptions)
        options.request?.cidOptions = adopted.pin.version.cidOptions
        options.request?.draft = draft
        options.request?.isTemporary = isTemporary
        try await refusing {
            try await peer.driver.read(.applied) { [options] in try $0.checkRequest(of: options) }
        }
        // As with other changes, an admin's own quota does not apply to another owner's dataset.
        let quota = options.owner == token?.owner ? token?.quotaByteCount : nil
        var destination = EditDestination(
            options: options, intent: intent(of: parameters.pin, by: token), quotaByteCount: quota)
        destination.conditions.draftIdentity = parameters.target?.draftIdentity
        try await editor.checkDraftIdentity(of: destination)
        return destination
    }

    /// The same for a request without a body, or for a job of the daemon.
    ///
    /// - Parameter dataset: What the name has been resolved to; `nil` selects or creates the token's
    ///   own. Only an admin may edit one without an owner.
    package func destination(
        for edit: EditParameters, by token: TokenRecord?, in dataset: Dataset?,
        defaultCIDOptions: String? = nil
    ) async throws -> EditDestination {
        let owner = dataset == nil ? token?.owner : dataset?.owner
        var parameters = AddParameters()
        (parameters.pin.name, parameters.pin.version) = (edit.name, edit.version)
        parameters.profile = edit.profile ?? parameters.profile
        parameters.target = UploadTarget(
            path: DatasetPath(), draft: edit.draft, hasProfile: edit.profile != nil)
        parameters.target?.isTemporary = edit.isTemporary
        parameters.target?.draftIdentity = edit.draftIdentity
        parameters.target?.datasetID = dataset.flatMap { $0.isRemoved ? nil : $0.id.rawValue }
        // With the token, a missing owner would select the admin's own dataset of that name.
        let isUnowned = owner == nil && token?.isAdmin == true
        var destination = try await destination(
            for: parameters, by: isUnowned ? nil : token, owner: owner,
            defaultCIDOptions: defaultCIDOptions)
        destination.options.request?.author = token?.id
        if !edit.isDryRun {
            try await checkRoom()
            try await checkOpenShare(of: destination.owner, author: token?.id)
        }
        return destination
    }

    /// Checks the target of an upload before its body is read.
    func destination(of target: UploadTarget, _ parameters: AddParameters, by token: TokenRecord?)
        async throws -> EditDestination
    {
        let destination = try await destination(for: parameters, by: token)
        try await editor.checkTarget(target, in: destination)
        return destination
    }

    private func checkMayBeTemporary(_ draft: String?) async throws {
        guard draft == DraftID.objects else { return }
        throw ParameterError.contradiction(
            "temporary", "draft=\(DraftID.objects)",
            advice: "that draft has the objects of the dataset's bucket; choose another name")
    }
}

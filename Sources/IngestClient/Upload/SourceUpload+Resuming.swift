import FileImport
import IngestAPI
import Multiformats

/// Picks up what an earlier process or attempt has stored.
extension SourceUpload {
    /// Makes an earlier upload the predecessor, or reports its result if it was committed.
    ///
    /// - Returns: `nil` if the source still has to be sent.
    mutating func resumeEarlierUpload() async throws -> Outcome? {
        guard let id = try current.id ?? current.load()?.upload else { return nil }
        let status = try await adoptEarlier(id)
        if let status, status.state == .committed {
            if let outcome = try await result(of: status) { return outcome }
        } else {
            try await findPredecessor(isRerun: true)
            guard predecessor == nil else { return nil }
            context.notify("starting over because upload \(id) no longer exists")
        }
        current.forget()
        history.mayHaveUnusedShards = false
        return nil
    }

    /// Makes the current upload the predecessor, unless it has ended.
    mutating func findPredecessor(isRerun: Bool = false) async throws {
        guard let id = current.id else { return }
        predecessor = try await context.predecessor(id, isRerun: isRerun)
        guard let found = predecessor?.upload else { return }
        current.adopt(found, hasOtherWriters: true)
        predecessor?.passesOnTerms = !history.uploadsWithOldTerms.contains(found)
    }

    /// Aborts what an earlier process has left for a source that needs no upload any more.
    func discardEarlierUpload() async throws {
        defer { current.close() }
        guard let id = try current.load()?.upload else { return }
        if let status = try await client.newestUpload(after: id), status.state == .open {
            try await client.abortUpload(status.id)
        }
        current.forget()
    }

    /// A new command has resolved the name again, and does not follow the upload to another dataset.
    ///
    /// - Returns: The status of the upload, or of the one that has continued it.
    private mutating func adoptEarlier(_ upload: String) async throws -> UploadStatus? {
        if current.id == nil { context.record?.noteResumption() }
        current.adopt(upload, hasOtherWriters: true)
        // The blocks of a mirrored root never change.
        history.mayHaveUnusedShards = source.kind != .mirror
        let status = try await context.retrying { [client] in
            try await client.newestUpload(after: upload)
        }
        // A mirror knows its dataset only by name.
        if let status, let dataset = status.datasetID, dataset != parameters.datasetID,
            source.kind != .mirror
        {
            history.uploadsWithOldTerms.formUnion([upload, status.id])
            context.notify(
                "'\(parameters.pin.name)' is no longer the dataset that upload \(upload) was for, "
                    + "so this is a new upload")
        }
        return status
    }

    /// The outcome of a commit whose response no process has received. Sending the source again could
    /// undo a later write.
    ///
    /// - Returns: `nil` if the result is gone, or the source is not what was committed.
    private func result(of status: UploadStatus) async throws -> Outcome? {
        // A mirror has compared both sides before it began.
        guard source.kind != .mirror, !history.uploadsWithOldTerms.contains(status.id),
            let root = try await context.retrying({ try await storedRoot(of: status) })
        else { return nil }
        let plan = if let keptPlan { keptPlan } else { try await planAgain(committedAs: root) }
        guard plan.root.cid.asV1 == root.asV1 else {
            context.notify("starting over because the source changed after upload \(status.id)")
            source.noteChange(nil)
            return nil
        }
        context.notify("upload \(status.id) is complete")
        var response = AddedOutput(name: "", cid: root.description)
        try await completeLostResponse(&response, of: status.id, entry: root)
        current.forget()
        var outcome = try outcome(of: plan, response, sentByteCount: 0)
        outcome.version = nil
        return outcome
    }

    /// With the committed content as its base, the plan reads only the files that have changed.
    private func planAgain(committedAs root: CID) async throws -> VersionPlan {
        var upload = self
        let isVersion = parameters.target != nil || !parameters.pin.name.isEmpty
        upload.context.base = isVersion ? .newestVersion : .root(root.description)
        return try await upload.planWithoutSending(upload.makeFilter(upload.findBase()))
    }

    /// The root of a committed upload, if it is readable and still at this command's destination.
    private func storedRoot(of status: UploadStatus) async throws -> CID? {
        guard status.content ?? .readable == .readable else {
            context.notify("starting over because the data of upload \(status.id) cannot be read")
            return nil
        }
        if let root = try current.root(sentTo: status.id) ?? status.root.map({ try CID($0) }),
            try await isAtDestination(root, status)
        {
            return root
        }
        context.notify(
            "starting over because the result of upload \(status.id) has been removed or replaced")
        return nil
    }

    private func isAtDestination(_ root: CID, _ status: UploadStatus) async throws -> Bool {
        // A conditional put that is sent again would conflict with its own version.
        guard let target = parameters.target, parameters.pin.version.expectedVersion == nil else {
            return status.isPinned == true
        }
        let location = DatasetLocation(name: parameters.pin.name, path: target.path)
        let found = try await client.editTarget(location, draft: target.draft).entry?.cid
        return try found.map { try CID($0).asV1 } == root.asV1
    }
}

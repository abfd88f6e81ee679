import FileImport
import IngestAPI
import Multiformats

/// Picks up what an earlier process or attempt has stored.
extension SourceUpload {
    /// Any other source is sent again, and the service does not store it twice.
    private var omitsStoredLeaves: Bool { isPlannable || isArchive }

    /// Completes a saved body, or makes a saved group the predecessor.
    ///
    /// - Returns: `nil` if the source still has to be sent.
    mutating func resumeSavedUpload() async throws -> Outcome? {
        guard context.isResumable, input.stream == nil else { return nil }
        switch try current.load() {
        case .group(let leader):
            try await adoptSaved(leader, hasOtherWriters: true)
            try await findPredecessor(isRerun: true)
            guard predecessor == nil else { return nil }
            context.notify("starting over because upload \(leader) no longer exists")
        case .body(let saved):
            try await adoptSaved(saved.upload, hasOtherWriters: saved.predecessor != nil)
            try await context.awaitCoordinator(of: saved.upload)
            if let outcome = try await resume(saved) { return outcome }
            report.beginWalk(isChanged: false)
        case .refusal, .mirror, nil: break
        }
        current.forget()
        history.mayHaveUnusedShards = false
        return nil
    }

    /// Makes the current upload the predecessor, unless it has ended.
    mutating func findPredecessor(isRerun: Bool = false) async throws {
        guard let id = current.id else { return }
        predecessor = try await context.predecessor(
            id, listsBlocks: omitsStoredLeaves, isRerun: isRerun)
        guard let found = predecessor?.upload else { return }
        current.adopt(found, hasOtherWriters: true)
        predecessor?.passesOnTerms = !history.uploadsWithOldTerms.contains(found)
    }

    /// A new command has resolved the name again, and does not follow the upload to another dataset.
    private mutating func adoptSaved(_ upload: String, hasOtherWriters: Bool) async throws {
        current.adopt(upload, hasOtherWriters: hasOtherWriters)
        history.mayHaveUnusedShards = true
        let status = try await context.retrying { [client] in
            try await client.newestUpload(after: upload)
        }
        guard let status, let dataset = status.datasetID, dataset != parameters.datasetID else {
            return
        }
        history.uploadsWithOldTerms.formUnion([upload, status.id])
        context.notify(
            "'\(parameters.pin.name)' is no longer the dataset that upload \(upload) was for, so "
                + "this is a new upload")
    }

    /// Resumes a body with the base that it had.
    ///
    /// - Returns: `nil` if its upload or its result is gone.
    private func resume(_ saved: SavedUpload.Body) async throws -> Outcome? {
        guard !history.uploadsWithOldTerms.contains(saved.upload) else {
            throw UploadOutdated(description: "the dataset changed")
        }
        let upload = try await restore(saved)
        guard let manifest = try upload.makeManifest() else {
            throw UploadOutdated(description: "the source changed: it is compressed now")
        }
        let old = SourceManifest(bodyByteCount: saved.byteCount, fingerprints: saved.fingerprints)
        let change: String? =
            if upload.plan == nil {
                try input.firstChange(since: old, now: manifest)?.what
            } else {
                old.fingerprints == manifest.fingerprints ? nil : "its new blocks differ"
            }
        if let change { throw UploadOutdated(description: "the source changed: \(change)") }
        if let obstacle = try await context.retrying({ try await obstacle(toResuming: saved) }) {
            context.notify("starting over because \(obstacle)")
            return nil
        }
        return try await upload.sendResumably(manifest, resuming: saved)
    }

    /// The upload that produces the saved body from an unchanged source.
    private func restore(_ saved: SavedUpload.Body) async throws -> SourceUpload {
        var upload = self
        let scratch = context.workshop.scratch
        if let earlier = saved.predecessor {
            upload.predecessor = current.state?.loadPredecessor(
                earlier, hasBlocks: omitsStoredLeaves, scratch: scratch)
            if upload.predecessor == nil {
                throw UploadOutdated(description: "its resume state is incomplete")
            }
        }
        guard let earlier = saved.base else {
            if !isPlannable { try await upload.leaveComparisonToService() }
            return upload
        }
        guard let base = current.state?.loadBlocks(of: earlier, scratch: scratch),
            context.base != .disabled || base.isNone
        else { throw UploadOutdated(description: "its base is no longer used") }
        return upload.partial(try await upload.makePlan(base, cache: makeCache()))
    }

    private func obstacle(toResuming saved: SavedUpload.Body) async throws -> String? {
        let id = saved.upload
        do {
            if try await isUnreadable(client.upload(id)) {
                return "the data of upload \(id) cannot be read"
            }
            switch try await client.position(of: id) {
            case .complete(let root):
                guard try await isStored(root, by: id) else {
                    return "the result of upload \(id) has been removed or replaced"
                }
                context.notify("upload \(id) is complete")
            case .open(let offset):
                context.notify("resuming upload \(id) from byte \(offset) of \(saved.byteCount)")
            case .stranded: break
            }
            return nil
        } catch ClientError.refused(let document) where [404, 410].contains(document.status) {
            return "the previous upload no longer exists: \(document.message)"
        }
    }

    private func isUnreadable(_ status: UploadStatus) async throws -> Bool {
        if let content = status.content { return content != .readable }
        guard let root = status.root else { return false }
        // Releases up to 0.7.0 report only the health of a pinned root, and only with the read scope.
        do {
            return try await client.dataset(root).health == "unavailable"
        } catch let error as ClientError where !error.isPassing {
            return false
        }
    }

    /// Whether what a complete upload has stored is still at this command's destination.
    private func isStored(_ root: String, by upload: String) async throws -> Bool {
        // A conditional put that is sent again would conflict with its own version.
        if let target = parameters.target, parameters.pin.version.expectedVersion == nil {
            let location = DatasetLocation(name: parameters.pin.name, path: target.path)
            let found = try await client.editTarget(location, draft: target.draft).entry?.cid
            return try found.map { try CID($0).asV1 } == CID(root).asV1
        }
        if let isPinned = try await client.upload(upload).isPinned { return isPinned }
        // Releases up to 0.6.0 tell only whether the root is pinned, and only with the read scope.
        do {
            _ = try await client.allocation(root, owner: nil)
            return true
        } catch ClientError.refused(let document) where [403, 404].contains(document.status) {
            return false
        }
    }
}

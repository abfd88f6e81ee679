import FileImport
import IngestAPI

/// An upload that was refused for its size stays open, and holds the quota or the space that a
/// rerun needs. A rerun with other options replaces it, and one with another source trims it.
extension SourceUpload {
    /// Like `identity`, without the options.
    private var subject: [String] {
        get throws {
            let place = [
                client.addressList, parameters.pin.name, parameters.target?.path.description ?? "",
            ]
            return try ["refused"] + place + source.locations()
        }
    }

    func noteRefusal(of upload: String) {
        do {
            try SavedUploads(subject).save(SavedUpload(upload: upload, fingerprints: [fingerprint]))
        } catch {
            context.notify(
                "cannot save the resume state, so abort upload \(upload) before a rerun with other options: \(error)"
            )
        }
    }

    func replaceRefusedUpload() async throws {
        guard !identity.isEmpty, try SavedUploads.exists(subject) else { return }
        let state = try SavedUploads(subject)
        let situation = UploadSituation(source: source.kind, upload: .open)
        if let refused = try state.load(), refused.fingerprints != [fingerprint],
            UploadStep.next(after: .superseded, in: situation).aborts
        {
            let upload = refused.upload
            context.notify(
                "aborting the refused upload \(upload), because the options have changed")
            await abort(upload)
        }
        try state.remove()
    }

    /// Hashes the rest of the source to learn which stored shards it still needs, and releases others.
    mutating func releaseUnusedShards() async throws {
        history.mayHaveUnusedShards = false
        try await findPredecessor()
        guard let stored = predecessor else { return }
        // The owner may have lowered the redundancy to make the upload fit.
        history.uploadsWithOldTerms.insert(stored.upload)
        predecessor?.passesOnTerms = false
        let needed = BaseBlocks.none(scratch: context.workshop.scratch)
        let filter = try await makeFilter(findBase())
        filter.neededInherited = needed
        let plan = try await planWithoutSending(filter)
        let shards = try await context.retrying { [client] in
            try await client.shardUses(of: stored.upload, needing: needed)
        }
        let unused = ShardUse.toRelease(shards, missingByteCount: plan.carByteCount)
        guard !unused.isEmpty else { return }
        context.notify(
            "releasing \(unused.count.counting("shard")) with data that the source no longer has")
        try await context.retrying { [client] in try await client.release(unused, of: stored.upload)
        }
        try await findPredecessor()
    }

    private var fingerprint: UInt64 {
        identity.joined(separator: "\0").utf8.reduce(0) { $0 &* 257 &+ UInt64($1) }
    }
}

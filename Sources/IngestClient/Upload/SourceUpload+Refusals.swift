import FileImport
import IngestAPI

/// An upload that was refused for its size stays open, and holds the quota or the space that a
/// rerun with other options needs. That rerun therefore replaces it.
extension SourceUpload {
    /// Like `identity`, without the options.
    private var subject: [String] {
        get throws {
            let place = [
                client.addressList, parameters.pin.name, parameters.target?.path.description ?? "",
            ]
            return try ["refused"] + place + input.absolutePaths()
        }
    }

    func noteRefusal(of upload: String) {
        do {
            let record = SavedUpload(
                upload: upload, seed: [], bodyByteCount: 0, fingerprints: [fingerprint])
            try SavedUploads(subject).save(record, base: nil)
        } catch {
            context.notify(
                "cannot save the resume state, so abort upload \(upload) before a rerun with other options: \(error)"
            )
        }
    }

    func replaceRefusedUpload() async throws {
        guard !identity.isEmpty, try SavedUploads.exists(subject) else { return }
        let state = try SavedUploads(subject)
        if let refused = try state.load(), refused.fingerprints != [fingerprint] {
            context.notify(
                "aborting the refused upload \(refused.upload), because the options have changed")
            await abort(refused.upload)
        }
        try state.remove()
    }

    private var fingerprint: UInt64 {
        identity.joined(separator: "\0").utf8.reduce(0) { $0 &* 257 &+ UInt64($1) }
    }
}

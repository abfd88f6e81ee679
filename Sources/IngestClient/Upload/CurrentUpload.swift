import Multiformats
import PosixIO

/// The upload that has the stored shards of a source, and the resume state that leads to it.
///
/// `@unchecked Sendable`: the attempts of one `SourceUpload` use it, one after another.
final class CurrentUpload: @unchecked Sendable {
    private let identity: [String]
    private let context: UploadContext
    private let leases = LeaseKeeper()
    /// Locked against other processes. `nil` if a rerun could not find the upload.
    private(set) var state: SavedUploads?
    private(set) var id: String?
    /// What was last saved or loaded.
    private var saved: SavedUpload?
    /// Whether it leads streams or continues another upload.
    private(set) var hasOtherWriters = false

    /// - Parameter identity: Empty if no rerun could read the same source.
    init(_ identity: [String], in context: UploadContext) {
        self.identity = context.isResumable ? identity : []
        self.context = context
    }

    /// What an earlier attempt or process has saved.
    func load() throws -> SavedUpload? {
        if SavedUploads.exists(identity) { try lockState() }
        saved = try state?.load()
        return saved
    }

    /// The source's root, if this client has sent it to that upload for its commit.
    func root(sentTo upload: String) throws -> CID? {
        try saved?.upload == upload ? saved?.root.map { try CID($0) } : nil
    }

    /// Call it before an upload opens, so that a concurrent command fails without opening one.
    func lockState() throws {
        guard !identity.isEmpty else { return }
        do {
            state = try state ?? SavedUploads(identity)
        } catch let error as IOError {
            warn(of: error)
        }
    }

    /// Makes an upload the current one.
    ///
    /// - Parameter renewsLease: An upload that is about to receive its body needs no renewals.
    func adopt(_ upload: String, hasOtherWriters: Bool, renewsLease: Bool = true) {
        id = upload
        self.hasOtherWriters = hasOtherWriters
        if renewsLease { leases.keep(upload, context.client) } else { leases.stop() }
    }

    /// Lets a rerun find the current upload, if the state is locked.
    ///
    /// - Parameter root: What that upload commits.
    func save(root: CID? = nil) throws {
        guard let id else { preconditionFailure("no upload is open") }
        let upload = SavedUpload(upload: id, root: root?.description)
        saved = upload
        do {
            try state?.save(upload)
            try state?.saveOrigin(of: id, identity, context.client)
        } catch let error as IOError {
            warn(of: error)
            state = nil
        }
    }

    /// The upload has ended, or there is none.
    func forget() {
        do {
            try state?.remove()
        } catch {
            context.notify("cannot remove the resume state: \(error)")
        }
        close()
    }

    /// Leaves the upload to a later run.
    func close() {
        leases.stop()
        state = nil
        id = nil
        saved = nil
        hasOtherWriters = false
    }

    private func warn(of error: IOError) {
        context.notify("cannot save the resume state, so a rerun would start over: \(error)")
    }
}

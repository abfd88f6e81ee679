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
    /// Whether it leads streams or continues another upload, so that no offset ties it to its source.
    private(set) var hasOtherWriters = false

    init(_ identity: [String], in context: UploadContext) {
        self.identity = identity
        self.context = context
    }

    /// What an earlier attempt or process has saved.
    func load() throws -> SavedUpload? {
        if SavedUploads.exists(identity) { try lockState() }
        return try state?.load()
    }

    /// Call it before an upload opens, so that a concurrent command fails without opening one.
    func lockState() throws {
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
    func save(_ saved: SavedUpload, base: BaseBlocks? = nil, inherited: BaseBlocks? = nil) throws {
        do {
            try state?.save(saved, base: base, inherited: inherited)
            if let id { try state?.saveOrigin(of: id, identity, context.client) }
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
        hasOtherWriters = false
    }

    private func warn(of error: IOError) {
        context.notify("cannot save the resume state, so a rerun would start over: \(error)")
    }
}

import IngestAPI
import PosixIO

/// Marks the versions of one add with several paths, so that retention keeps or removes them together.
package struct UploadBatch {
    package private(set) var id: String
    private let previous: CatalogVersion?
    /// Holds the ID of a conditional batch until all of its uploads have succeeded.
    private var memory: SavedUploads?

    /// Continues the batch of an earlier process, or else begins one.
    ///
    /// - Parameters:
    ///   - identities: Of the uploads, as for `SourceUpload`.
    ///   - isConditional: A repetition must recognize the versions of a run that failed, even if
    ///     that left no upload open.
    package init(
        resuming identities: [[String]], after previous: CatalogVersion?, isConditional: Bool,
        notify: NoticeHandler
    ) throws {
        self.init(id: identities.lazy.compactMap(SavedUploads.batch).first, after: previous)
        guard isConditional, !identities.contains([]) else { return }
        do {
            let saved = try SavedUploads(["batch"] + identities.joined())
            (memory, id) = (saved, try saved.batch(orSaving: id))
        } catch let error as IOError {
            notify("cannot save the resume state, so a rerun would fail its condition: \(error)")
        }
    }

    /// Call it after the last upload, or if the condition has failed.
    package func forget(notify: NoticeHandler) {
        do {
            try memory?.remove()
        } catch {
            notify("cannot remove the resume state: \(error)")
        }
    }

    init(id: String?, after previous: CatalogVersion?) {
        self.id = id ?? String(UInt64.random(in: .min ... .max), radix: 16)
        self.previous = previous
    }

    /// Only the first upload has the condition on the newest version, because it creates the next.
    package func parameters(_ common: AddParameters, ofUpload index: Int) -> AddParameters {
        var own = common
        own.pin.version.batch = id
        if index > 0 {
            own.pin.version.expectedVersion = nil
        } else if own.pin.version.expectedVersion != nil, let previous, previous.batch == id {
            // The interrupted run has met the condition, and nothing else was added since.
            own.pin.version.expectedVersion = previous.version
        }
        return own
    }
}

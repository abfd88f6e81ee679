import IngestAPI

/// Marks the versions of one add with several paths, so that retention keeps or removes them together.
package struct UploadBatch {
    package let id: String
    private let previous: CatalogVersion?

    /// Continues the batch of an upload that an earlier process left open, or else begins one.
    ///
    /// - Parameter identities: Of the uploads, as for `SourceUpload`.
    package init(resuming identities: [[String]], after previous: CatalogVersion?) {
        self.init(id: identities.lazy.compactMap(SavedUploads.batch).first, after: previous)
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

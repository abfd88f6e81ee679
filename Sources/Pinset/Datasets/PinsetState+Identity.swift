import ShardPlanner

/// Finds the dataset that a write refers to, and decides which of several edits may proceed.
extension PinsetState {
    /// After this many conflicts, an edit has priority over those of other peers.
    private static let priorityConflictCount = 2

    /// The dataset that the request of an upload identifies, or else the one with its name.
    ///
    /// - Returns: `nil` also if the identified dataset was removed or transferred.
    package func dataset(writtenWith options: UploadOptions) -> Dataset? {
        dataset(options.request?.dataset, orNamed: options.name, owner: options.owner)
    }

    package func dataset(_ id: DatasetID?, orNamed name: String, owner: String?) -> Dataset? {
        let owner = owner.map(currentOwner)
        guard let id else { return dataset(named: name, owner: owner) }
        return dataset(id).flatMap { $0.isRemoved || $0.owner != owner ? nil : $0 }
    }

    /// Options that have their dataset's current name and, from cluster version 4 on, its ID.
    ///
    /// A write to a removed dataset gets no ID, because it restores the name.
    package func bindingDataset(_ options: UploadOptions) -> UploadOptions {
        guard rules.bindsWritesToDatasets, let dataset = dataset(writtenWith: options),
            !dataset.isRemoved
        else { return options }
        var bound = options
        bound.name = dataset.name
        bound.request?.dataset = dataset.id
        return bound
    }

    /// Whether a layout holds nothing that is foreign to the dataset of a new version.
    package func mayListLayers(of id: UploadID, with options: UploadOptions) -> Bool {
        guard let pin = savedPin(using: id)?.record,
            let layout = pin.layouts.first(where: { $0.upload == id }),
            layout.hasOnlyReachableBlocks, let dataset = dataset(writtenWith: options)?.id
        else { return false }
        return (layout.layers.isEmpty || layout.lineage == dataset)
            && claims(on: pin.root).contains { $0.version?.dataset == dataset }
    }

    /// Whether an attempt of an edit must wait for another peer's, which has lost repeatedly.
    ///
    /// Without this, small edits would refuse a long commit for as long as they continue.
    package func mustYield(_ options: UploadOptions) -> Bool {
        guard let request = options.request, request.conflictCount != nil, request.dataset != nil
        else { return false }
        return openUploads.contains { id in
            guard let other = uploads[id]?.options, let attempt = other.request else {
                return false
            }
            return attempt.conflictCount ?? 0 >= Self.priorityConflictCount
                && attempt.dataset == request.dataset
                && attempt.expectedVersion == request.expectedVersion
                && other.coordinator != options.coordinator
                && peers[other.coordinator]?.status == .up
        }
    }
}

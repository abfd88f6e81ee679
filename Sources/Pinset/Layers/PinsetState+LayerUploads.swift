import Multiformats
import ShardPlanner

extension UploadOptions {
    /// Whether the upload ends without waiting for a client, so that compaction can wait for it.
    ///
    /// Of the uploads with a base, only the attempts of edits and commits declare a length.
    package var isBrief: Bool {
        purpose != .content
            || base != nil && request?.expectedVersion != nil && expectedByteCount != nil
    }

    /// An upload that stores nothing. While it is open, new edits of the dataset wait.
    package init(pausingEditsOf dataset: Dataset, policy: AllocationPolicy, coordinator: PeerID) {
        self.init(
            name: dataset.name, policy: policy, shardLimitByteCount: nil, coordinator: coordinator)
        purpose = .compaction
        owner = dataset.owner
    }
}

/// The open uploads that keep a compaction from replacing layers.
extension PinsetState {
    /// A read keeps only the shards, so it does not prevent their replacement.
    func uploadUnlessRead(_ id: UploadID) -> UploadRecord? {
        guard let upload = uploads[id] else { return nil }
        switch upload.options.role {
        case .readHold, .spare: return rules.replacesLayersInUse ? nil : upload
        case .requested, .draftWrite: return upload
        }
    }

    /// The open uploads that are one of these layers or hold one, ascending.
    package func openUploads(keeping layers: Set<UploadID>) -> [UploadRecord] {
        openUploads.compactMap(uploadUnlessRead).filter {
            layers.contains($0.id) || !layers.isDisjoint(with: $0.heldLayers)
        }.sorted { $0.id < $1.id }
    }

    /// Whether a layer is, or is held by, an upload that can stay open for days.
    package func isKeptForClient(_ layer: UploadID) -> Bool {
        openUploads.contains { id in
            guard let upload = uploadUnlessRead(id) else { return false }
            return !upload.options.isBrief && (id == layer || upload.holds(layer))
        }
    }

    /// Whether a root, a draft or a client's upload needs a layer.
    package func isLasting(_ layer: UploadID) -> Bool {
        guard let manifest = manifests[layer], !manifest.isIndex, manifest.owner != .releasing
        else { return false }
        return manifest.root != nil || !manifest.stacks.isEmpty || isKeptForClient(layer)
    }

    /// Whether a compaction is about to replace layers of a dataset. An edit that ignores this is
    /// safe, but makes the compaction repeat its last step.
    package func areEditsPaused(in dataset: Dataset) -> Bool {
        openUploads.contains { id in
            guard let options = uploads[id]?.options, options.purpose == .compaction else {
                return false
            }
            return options.name == dataset.name && options.owner == dataset.owner
                && peers[options.coordinator]?.isUp == true
        }
    }
}

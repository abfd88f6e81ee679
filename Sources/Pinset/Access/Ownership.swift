import Multiformats

// The rules for what a token may do with datasets, pins, uploads and fetches.

extension UploadOptions {
    /// An owner ID; `nil` without access control.
    package var owner: String? {
        get { metadata[PinMetadata.ownerKey] }
        set {
            guard newValue != owner else { return }
            let entry = newValue.map { [PinMetadata.Entry(key: PinMetadata.ownerKey, value: $0)] }
            metadata = PinMetadata(metadata.withoutOwner.entries + (entry ?? []))
        }
    }
}

extension TokenRecord {
    package var isAdmin: Bool { scopes.contains(.admin) }

    /// Whether the token is limited to datasets with certain names.
    package var isRestricted: Bool { !datasets.isEmpty || !readDatasets.isEmpty }

    /// The names that a restricted token may see.
    package var patterns: [NamePattern] { datasets + readDatasets }

    package func hasRestriction(of other: TokenRecord) -> Bool {
        datasets == other.datasets && readDatasets == other.readDatasets
    }

    /// Whether the token may see everything that any owner has stored.
    package var mayListAllPins: Bool { (isAdmin || scopes.contains(.read)) && !isRestricted }

    /// Whether the token's restriction admits writes to a name. It never admits a plain pin.
    package func admits(name: String) -> Bool {
        !isRestricted || !name.isEmpty && datasets.contains { $0.matches(name) }
    }

    /// Whether only a read-only pattern matches a name.
    package func onlyReads(name: String) -> Bool {
        !name.isEmpty && readDatasets.contains { $0.matches(name) } && !admits(name: name)
    }

    /// Whether the token may see a dataset, or a plain pin if the name is empty.
    package func maySee(name: String, owner: String?) -> Bool {
        (isAdmin || scopes.contains(.read) || owner == self.owner)
            && (admits(name: name) || onlyReads(name: name))
    }

    /// Whether the token may see the claim or upload that has these options.
    package func maySee(_ options: UploadOptions) -> Bool {
        maySee(name: options.name, owner: options.owner)
    }

    /// Whether the token may add versions and tags to a dataset, restore it and change its policy.
    package func mayChange(name: String, owner: String?) -> Bool {
        isAdmin
            || !scopes.isDisjoint(with: [.ingest, .manage]) && owner == self.owner
                && admits(name: name)
    }

    /// Whether the token may remove, prune or untag a dataset, or shorten the life of its versions.
    package func mayRemove(name: String, owner: String?) -> Bool {
        isAdmin || scopes.contains(.manage) && mayChange(name: name, owner: owner)
    }

    /// Whether the token may lower the redundancy of what it may change.
    package var mayLowerRedundancy: Bool { isAdmin || scopes.contains(.manage) }

    /// Whether the token may continue or abort an upload or a fetch of `owner`.
    package func mayControl(ownedBy owner: String?) -> Bool { isAdmin || owner == self.owner }

    /// Whether the token is neither revoked nor expired.
    package func isValid(at time: LogTime) -> Bool {
        removedAt == nil && end.map { $0 > time } ?? true
    }
}

extension PinsetState {
    /// Whether a shard or a fragment belongs to a version or a draft that the token may see.
    package func maySee(shard cid: CID, with token: TokenRecord) -> Bool {
        let versions = roots(ofShard: cid).lazy.flatMap { self.claims(on: $0) }
        if versions.contains(where: { token.maySee($0.options) }) { return true }
        return drafts(withLayerIn: Set(uses(of: cid).map(\.upload))).contains { draft in
            dataset(draft.dataset).map { token.maySee(name: $0.name, owner: $0.owner) } ?? false
        }
    }

    /// The open uploads of clients that satisfy a condition, in no particular order.
    package func clientUploads(where isIncluded: (UploadOptions) -> Bool) -> [UploadRecord] {
        openUploads.compactMap { id in
            uploads[id].flatMap {
                $0.options.purpose == .content && isIncluded($0.options) ? $0 : nil
            }
        }
    }
}

// The rules for who owns uploads, pins and fetches. An owner is currently the ID of a token.

extension UploadOptions {
    /// `nil` without access control.
    package var owner: String? { metadata[PinMetadata.ownerKey] }
}

extension TokenRecord {
    /// The owner of what this token creates, and the holder of its quota.
    package var owner: String { id }

    package var isAdmin: Bool { scopes.contains(.admin) }

    /// Whether the token may see what other owners have stored.
    package var mayListAllPins: Bool { isAdmin || scopes.contains(.read) }

    /// Whether the token may see the name, metadata and progress of what `owner` has created.
    package func maySee(ownedBy owner: String?) -> Bool { mayListAllPins || owner == self.owner }

    /// Whether the token may continue or abort an upload or a fetch of `owner`.
    package func mayControl(ownedBy owner: String?) -> Bool { isAdmin || owner == self.owner }
}

extension PinsetState {
    /// The cluster-wide token that has an owner's scopes and quota, even if it has been revoked.
    package func token(ofOwner owner: String) -> TokenRecord? { token(id: owner) }

    /// The open uploads of clients that satisfy a condition, in no particular order.
    package func clientUploads(where isIncluded: (UploadOptions) -> Bool) -> [UploadRecord] {
        openUploads.compactMap { id in
            uploads[id].flatMap {
                $0.options.purpose == .content && isIncluded($0.options) ? $0 : nil
            }
        }
    }
}

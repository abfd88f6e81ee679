import IngestAPI
import Pinset

/// A description of a pin that includes what its owner has written.
package protocol OwnedDocument {
    var name: String { get set }
    var metadata: [String: String] { get set }
    var origins: [String] { get set }

    /// Clears further fields that identify the owner.
    mutating func removeOwnerDetails()
}

extension OwnedDocument {
    /// Omits the name, metadata and origins if the token may not see them.
    package func redacted(for token: TokenRecord?) -> Self {
        let owner = metadata[PinMetadata.ownerKey]
        guard token?.maySee(name: name, owner: owner) == false else { return self }
        var document = self
        document.name = ""
        document.metadata = [:]
        document.origins = []
        document.removeOwnerDetails()
        return document
    }

    package mutating func removeOwnerDetails() {}
}

extension PinDocument: OwnedDocument {}

extension GlobalPinInfo: OwnedDocument {
    package mutating func removeOwnerDetails() { ownerName = nil }
}

import IngestAPI
import Pinset

/// A description of a pin that includes what its owner has written.
protocol OwnedDocument {
    var name: String { get set }
    var metadata: [String: String] { get set }
    var origins: [String] { get set }
}

extension OwnedDocument {
    /// Omits the name, metadata and origins if the token may not see them.
    func redacted(for token: TokenRecord?) -> Self {
        guard token?.maySee(ownedBy: metadata[PinMetadata.ownerKey]) == false else { return self }
        var document = self
        document.name = ""
        document.metadata = [:]
        document.origins = []
        return document
    }
}

extension PinDocument: OwnedDocument {}

extension GlobalPinInfo: OwnedDocument {}

import Multiformats

extension LocalStorage {
    /// Whether the catalogue has an entry for a block. This blocks, but accesses no shard file.
    package func mayContain(_ cid: CID) -> Bool {
        guard let catalogue = store.catalogueBox.withLock({ $0 }) else { return false }
        // The look-up that follows reports the error.
        return (try? catalogue.candidates(for: CatalogueKey.key(of: cid)))?.isEmpty != true
    }
}

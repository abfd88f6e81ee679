import Multiformats
import Pinset
import ShardPlanner

/// Identifies the index of a layer. A flat layout is one layer.
package struct IndexedLayer: Hashable, Sendable {
    package let id: UploadID
    /// The root in the header of the index.
    package let root: CID

    package init(id: UploadID, root: CID) {
        self.id = id
        self.root = root
    }
}

extension PinsetState {
    /// The layers of a stack or draft write, oldest first, or a flat layout or layer itself. Empty
    /// for an open upload, which has no root yet.
    package func indexedLayers(of id: UploadID) -> [IndexedLayer] {
        indexedLayers(layers(of: id))
    }

    package func indexedLayers(_ ids: [UploadID]) -> [IndexedLayer] {
        ids.compactMap { id in layer(id)?.root.map { IndexedLayer(id: id, root: $0) } }
    }
}

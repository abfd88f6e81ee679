import Pinset
import ShardPlanner

/// What the root record of a layout must contain.
///
/// Every record describes the datasets and owners of its claims as they were when it was written.
/// Only that of a dataset's newest version is kept current, so an add rewrites no other record.
struct WantedRecord {
    let sequenced: SequencedPin
    /// The datasets whose newest version has this root.
    private let newestOf: [Dataset]

    /// `nil` if no pin uses the layout, and before cluster version 2.
    init?(_ upload: UploadID, in state: PinsetState) {
        guard state.clusterVersion >= 2, let pin = state.savedPin(using: upload) else { return nil }
        sequenced = SequencedPin(pin, in: state)
        newestOf = (sequenced.pin.catalog?.datasets ?? []).filter {
            state.version(.latest, of: $0.id, in: .pinnedOrRemoved)?.root == pin.record.root
        }
    }

    func isSatisfied(by saved: SavedPin) -> Bool {
        let pin = sequenced.pin
        return saved.record == pin.record && saved.removedUntil == pin.removedUntil
            && saved.catalog?.claims == pin.catalog?.claims
            && saved.catalog?.owners.map(\.name) == pin.catalog?.owners.map(\.name)
            && newestOf.allSatisfy { saved.catalog?.datasets.contains($0) == true }
    }
}

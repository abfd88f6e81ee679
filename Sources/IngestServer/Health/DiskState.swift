import IngestAPI
import Multiformats
import Pinset

/// The condition of a holder. The raw values appear in responses.
enum DiskState: String, CaseIterable {
    case up, draining, failed, down

    init(_ holder: PeerRecord, offline: Set<PeerID>) {
        if offline.contains(holder.owner) {
            self = .down
        } else {
            self = holder.disk?.fault != nil ? .failed : holder.isDraining ? .draining : .up
        }
    }
}

extension DiskReference {
    /// `nil` for a data directory.
    init?(_ holder: PeerRecord?) {
        guard let holder, let disk = holder.disk else { return nil }
        self.init(id: holder.peer.description, path: disk.path)
    }
}

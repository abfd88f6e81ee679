import Multiformats
import ShardStorage

/// The leases of one read on the data directory and on each disk that was online when it began.
struct ReadLeases: Sendable {
    /// The stores are not retained, so that a long read keeps no file of a failed disk open.
    private let leases: [(store: ObjectIdentifier, lease: ReadLease)]

    init(of root: CID, on storage: LocalStorage) {
        let stores = [storage.store] + storage.disks.all.values.map(\.store)
        leases = stores.map { (ObjectIdentifier($0), $0.beginReading(of: root)) }
    }

    subscript(store: ShardStore) -> ReadLease? {
        leases.first { $0.store == ObjectIdentifier(store) }?.lease
    }
}

import Multiformats
import Pinset
import ShardPlanner

/// A data directory or a disk. It outlives the processes that open it.
final class SimulatedHolder {
    static let fastDisk = 1...10

    let id: PeerID
    let name: String
    let storageID: StorageID
    let capacityByteCount: Int
    /// The peer that serves it. A merge changes it and raises the epoch.
    unowned var owner: SimulatedPeer
    var epoch = 0
    /// The state has listed it as a disk, so a missing record means that it was removed.
    var isAttached = false
    var disk = SimulatedDisk()
    var delay = SimulatedHolder.fastDisk
    var isFull = false
    /// Operations hang while it is not.
    var isMounted = true
    /// It never returns.
    var isDead = false

    /// - Parameter number: Unique among all peers and disks, and below 256.
    init(_ number: Int, name: String, of owner: SimulatedPeer, capacityByteCount: Int) {
        let key = (0..<32).map { UInt8(truncatingIfNeeded: $0 * 7 + number * 31 + 1) }
        guard let id = try? PeerID(publicKey: key) else { fatalError("a key has 32 bytes") }
        self.id = id
        self.name = name
        self.owner = owner
        self.capacityByteCount = capacityByteCount
        storageID = StorageID(high: 1, low: UInt64(number))
    }

    /// How the owner's current process has it open.
    var open: OpenHolder? { owner.isRunning ? owner.daemon?.holder(id) : nil }

    func receipt(for file: ShardDescription, generation: Int) -> Receipt {
        Receipt(
            peer: id, storageID: storageID, generation: generation,
            fileByteCount: file.fileByteCount)
    }
}

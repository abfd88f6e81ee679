import PosixIO
import ShardPlanner

/// How many bytes a peer can lend: the configured limit, or what its own files and the free space
/// of the file system allow, whichever is smaller.
package struct CapacityGauge: Sendable {
    /// Free bytes kept for what no reservation counts: the state, its log, root records, catalogue.
    static let ownByteCount = 32 << 20

    private let dataDirectory: String
    private let limitByteCount: Int?
    private let headroomByteCount: Int
    private let etcd: EtcdSpace?

    /// - Parameters:
    ///   - limitByteCount: What the operator allows; `nil` for all there is.
    ///   - headroomByteCount: Free bytes of the file system that are never lent; what the peer needs
    ///     for itself is the least.
    ///   - etcd: `nil` where this peer runs none.
    package init(
        dataDirectory: String, limitByteCount: Int?, headroomByteCount: Int, etcd: EtcdSpace?
    ) {
        self.dataDirectory = dataDirectory
        self.limitByteCount = limitByteCount
        self.headroomByteCount = headroomByteCount
        self.etcd = etcd
    }

    /// The gauge of a disk, to which the same limit and headroom apply.
    func forDisk(at path: String) -> CapacityGauge {
        CapacityGauge(
            dataDirectory: path, limitByteCount: limitByteCount,
            headroomByteCount: headroomByteCount, etcd: nil)
    }

    /// The gauge of a data directory that stores no shards. Its free space limits only spools.
    var spoolingOnly: CapacityGauge {
        CapacityGauge(
            dataDirectory: dataDirectory, limitByteCount: 0, headroomByteCount: headroomByteCount,
            etcd: etcd)
    }

    /// Free bytes that are never lent.
    private var keptByteCount: Int { max(headroomByteCount, Self.ownByteCount) }

    /// Free bytes that are kept out of what could be lent: none where the limit leaves as many anyway.
    func loadHeadroom() throws(IOError) -> Int {
        guard let limitByteCount else { return keptByteCount }
        let space = try FileSystem.loadSpace(dataDirectory)
        return space.totalByteCount - limitByteCount < keptByteCount ? keptByteCount : 0
    }

    /// What the state says of a peer's disk.
    struct Room {
        /// What the peer has said that it can lend.
        var capacityByteCount: Int
        /// Bytes of the sealed shards.
        var usedByteCount: Int
        /// Bytes promised to shards that are not sealed.
        var reservedByteCount: Int
        /// How much of what is promised is on disk already.
        var writtenByteCount: Int
        /// Length of a file that is to count again, and then takes no more of the disk.
        var returningByteCount: Int

        /// As it may be the next moment, when others take all that is left of the capacity.
        var fullyReserved: Room {
            var room = self
            room.reservedByteCount = max(reservedByteCount, capacityByteCount - usedByteCount)
            return room
        }
    }

    /// - Parameter ownByteCount: What shards that wait here for other peers, and SQLite's log, may still take.
    func capacityByteCount(beside room: Room, taking ownByteCount: Int) throws -> Int {
        let free = try loadFreeByteCount()
        let total = room.usedByteCount + room.writtenByteCount + free - ownByteCount
        let usable = total - Self.ownByteCount
        // The reserve for removals is part of the headroom, unless that is too small for it.
        let shared = min(total - keptByteCount, SpaceReserve.capacity(within: usable))
        // Should something else take that room, there is what is kept free.
        let physical = max(0, min(usable, shared + room.returningByteCount))
        return min(limitByteCount ?? physical, physical)
    }

    /// Refuses what would leave less free space than is promised and the peer needs for itself.
    ///
    /// - Parameter byteCount: What shards that wait here for other peers may still take.
    func checkSpool(of byteCount: Int, beside room: Room) throws {
        let free = try loadFreeByteCount()
        let promised = max(0, room.reservedByteCount - room.writtenByteCount)
        let left = free - Self.ownByteCount - promised
        guard left >= byteCount else {
            throw SpoolFull(neededByteCount: byteCount, freeByteCount: left)
        }
    }

    /// Free bytes that etcd will not take.
    private func loadFreeByteCount() throws(IOError) -> Int {
        // In this order: what it takes in between counts twice rather than not at all.
        let missing = try etcd?.missingByteCount() ?? 0
        return try FileSystem.loadSpace(dataDirectory).freeByteCount - missing
    }

    /// Disk space of the shards in staging.
    func stagedFiles() throws -> [Spool.Name: Int] {
        let staging = dataDirectory + "/staging"
        var files: [Spool.Name: Int] = [:]
        for upload in try Directory(staging).loadNames().map({ String(decoding: $0, as: UTF8.self) }
        ) {
            // An upload that ends meanwhile takes its directory with it.
            guard let id = UploadID(upload), let folder = try? Directory(staging + "/" + upload)
            else {
                continue
            }
            for name in try folder.loadNames() {
                guard let number = Int(String(decoding: name, as: UTF8.self)),
                    let status = try folder.loadStatus(name)
                else { continue }
                files[Spool.Name(upload: id, number: number)] = status.allocatedByteCount
            }
        }
        return files
    }

    /// Whether a change is worth a command: more than 1 % or 64 MiB, or room that has vanished.
    static func isNoticeable(from known: Int, to measured: Int) -> Bool {
        let change = abs(measured - known)
        return change > min(64 << 20, max(known / 100, 1 << 20))
    }
}

/// There is no disk space here to pass a shard on to other peers.
package struct SpoolFull: Error, CustomStringConvertible {
    let neededByteCount: Int
    package let freeByteCount: Int

    package var description: String {
        "spooling shards for other peers needs up to \(neededByteCount) bytes, "
            + "but \(max(0, freeByteCount)) are free on this peer's disk; upload through another "
            + "peer, free space in its data directory, or use smaller shards"
    }
}

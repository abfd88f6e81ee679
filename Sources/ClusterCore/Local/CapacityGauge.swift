import PosixIO
import ShardPlanner

/// How many bytes a peer can lend: the configured limit, or what its own files and the free space
/// of the file system allow, whichever is smaller.
package struct CapacityGauge: Sendable {
    /// Free bytes kept for what no reservation counts: the state, its log, root records, catalogue.
    static let ownByteCount = 32 << 20
    /// Free inodes kept for root records, journals and the files of transfers in progress.
    private static let ownInodeCount = 32

    private let dataDirectory: String
    private let limitByteCount: Int?
    private let headroomByteCount: Int
    private let etcd: EtcdSpace?
    /// The same for all gauges of a daemon.
    private(set) var fileSystems = SharedFileSystems()
    /// Tests replace it by a model of a file system.
    var loadFileSystem: @Sendable (String) throws(IOError) -> FileSystemSpace = {
        path throws(IOError) in try FileSystem.loadSpace(path)
    }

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
        var gauge = CapacityGauge(
            dataDirectory: path, limitByteCount: limitByteCount,
            headroomByteCount: headroomByteCount, etcd: nil)
        gauge.fileSystems = fileSystems
        gauge.loadFileSystem = loadFileSystem
        return gauge
    }

    /// The gauge of a data directory that stores no shards. Its free space limits only spools.
    var spoolingOnly: CapacityGauge {
        CapacityGauge(
            dataDirectory: dataDirectory, limitByteCount: 0, headroomByteCount: headroomByteCount,
            etcd: etcd)
    }

    func sharesFileSystem(withDiskAt path: String) -> Bool {
        fileSystems.isShared(between: dataDirectory, and: path)
    }

    /// Free bytes that are never lent.
    private var keptByteCount: Int { max(headroomByteCount, Self.ownByteCount) }

    /// Free bytes that are kept out of what could be lent: none where the limit leaves as many anyway.
    func loadHeadroom() throws(IOError) -> Int {
        guard let limitByteCount else { return keptByteCount }
        let space = try loadFileSystem(dataDirectory)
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

        /// What the state may still promise to others.
        var unreservedByteCount: Int {
            max(0, capacityByteCount - usedByteCount - reservedByteCount)
        }
    }

    /// What the file system has left.
    struct Space: Equatable {
        /// Free bytes that etcd will not take.
        var freeByteCount: Int
        /// The shard files that this holder can still create; `nil` without a limit.
        var freeInodeCount: Int?
        /// The holders that divide the free bytes among them.
        var holderCount = 1

        /// What spools may still take, beside what is promised and what the peer needs for itself.
        func spoolByteCount(beside room: Room) -> Int {
            guard freeInodeCount != 0 else { return 0 }
            let promised = max(0, room.reservedByteCount - room.writtenByteCount)
            return freeByteCount - CapacityGauge.ownByteCount - promised
        }
    }

    func loadSpace() throws(IOError) -> Space {
        // In this order: what it takes in between counts twice rather than not at all.
        let missing = try etcd?.missingByteCount() ?? 0
        let space = try loadFileSystem(dataDirectory)
        let holderCount = fileSystems.holderCount(at: dataDirectory)
        return Space(
            freeByteCount: space.freeByteCount - missing,
            freeInodeCount: space.freeInodeCount.map {
                max(0, $0 - Self.ownInodeCount) / holderCount
            }, holderCount: holderCount)
    }

    /// - Parameter ownByteCount: What shards that wait here for other peers, and SQLite's log, may still take.
    func capacityByteCount(in space: Space, beside room: Room, taking ownByteCount: Int) -> Int {
        let physical = physicalByteCount(in: space, beside: room, taking: ownByteCount)
        return min(limitByteCount ?? physical, physical)
    }

    /// The capacity without the operator's limit.
    func physicalByteCount(in space: Space, beside room: Room, taking ownByteCount: Int) -> Int {
        let stored = room.usedByteCount + room.writtenByteCount
        func total(keeping kept: Int) -> Int {
            stored + (space.freeByteCount - kept) / space.holderCount - ownByteCount
        }
        let usable = total(keeping: Self.ownByteCount)
        // The reserve for removals is part of the headroom, unless that is too small for it.
        let shared = min(total(keeping: keptByteCount), SpaceReserve.capacity(within: usable))
        // Should something else take that room, there is what is kept free.
        let physical = max(0, min(usable, shared + room.returningByteCount))
        return space.freeInodeCount == 0 ? min(physical, stored) : physical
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
        return change > min(64 << 20, max(known / 100, 256 << 10))
    }
}

/// There is no disk space here to pass a shard on to other peers.
package struct SpoolFull: Error, CustomStringConvertible {
    let neededByteCount: Int
    package let freeByteCount: Int

    package var description: String {
        "a shard of this upload needs \(ByteCountText.text(neededByteCount)) in the data directory "
            + "of this server, which has \(ByteCountText.text(max(0, freeByteCount))) to spare; "
            + "free space or inodes there, or upload through another server"
    }
}

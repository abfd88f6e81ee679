import ArgumentParser
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Recovery
import ShardStorage

/// The options with which `rebuild` and `restore` find the disks of a daemon.
struct RebuildDiskOptions: ParsableArguments {
    @Option(
        name: .customLong("disk"),
        help: ArgumentHelp(
            "A disk of the daemon that storage.disks does not list. Repeat it for each.",
            valueName: "path"))
    var paths: [String] = []

    @Flag(help: "Continue without the disks in storage.disks that are missing or unusable.")
    var skipMissingDisks = false

    /// Checks and locks the disks of a daemon for the duration of a recovery.
    func withServer<Result>(
        _ configuration: DaemonConfiguration, _ values: SettingValues, peer: PeerID,
        _ body: (RecoveringServer) async throws -> Result
    ) async throws {
        let locked = try RebuildDisks(
            of: DiskOwner(configuration, peer: peer), self, values: values)
        defer { withExtendedLifetime(locked) {} }
        var server = try RecoveringServer(configuration, peer: peer)
        server.disks = locked.joins
        _ = try await body(server)
    }
}

extension RecoveringServer {
    init(_ configuration: DaemonConfiguration, peer: PeerID) throws {
        let directory = configuration.dataDirectory
        let join = PeerJoin(
            peer: peer, name: configuration.peerName, zone: configuration.zone,
            host: configuration.hostTag,
            storageID: try StorageID.load(from: directory), capacityByteCount: .max / 1024)
        self.init(
            join, directory: directory, cluster: configuration.cluster?.secret.fingerprint,
            diskPaths: configuration.disks.paths, maxVersion: configuration.maxVersion)
        if configuration.cluster != nil { failureDomain = configuration.failureDomain }
        storesShards = try !NoShardsMarker(in: directory).exists
    }
}

/// The disks of a daemon, locked for a rebuild.
struct RebuildDisks {
    private(set) var joins: [DiskJoin] = []
    private var locks: [DirectoryLock] = []

    /// Checks all disks. It then takes over those in `options`, and lists them in the configuration.
    init(of given: DiskOwner, _ options: RebuildDiskOptions, values: SettingValues) throws {
        var labels = try Self.check(options.paths, for: given)
        // The disks keep their name, so that one which turns up later is recognized.
        let foreign = labels.first { $0.label.cluster != given.cluster }?.label.cluster
        let owner = DiskOwner(
            dataDirectory: given.dataDirectory, peer: given.peer, cluster: foreign ?? given.cluster,
            paths: given.paths)
        let edit = try owner.listing(labels.map(\.path), in: values)
        for path in owner.paths where !labels.contains(where: { $0.path == path }) {
            do {
                labels.append((path, try owner.checkDisk(at: path)))
            } catch {
                guard options.skipMissingDisks else { throw RebuildDiskError.unusable(error) }
                print("warning: skipping a disk: \(error)")
            }
        }
        let directory = owner.dataDirectory
        guard
            try !labels.isEmpty || options.skipMissingDisks
                || !NoShardsMarker(in: directory).exists
                    && !RootRecords.hasMirrors(dataDirectory: directory)
        else { throw RebuildDiskError.noDisks }
        for (index, (path, label)) in labels.enumerated() {
            if let twin = labels[..<index].first(where: { $0.label.id == label.id }) {
                throw DiskError.sameDisk(path, as: twin.path)
            }
            locks.append(try DiskAddition.lock(path))
        }
        if labels.contains(where: { $0.label.owner != owner.peer }),
            try FileSystem.loadNames(ifPresent: directory + "/shards").isEmpty
        {
            try NoShardsMarker(in: directory).save()
        }
        if let foreign { try AdoptionFiles(in: directory).saveName(foreign) }
        try edit?.save()
        for (path, found) in labels { try take(found, at: path, for: owner) }
    }

    /// The daemon that the disks of a standalone one were created for.
    static func standaloneName(of paths: [String]) throws -> String? {
        guard let path = try paths.first.map(DiskAddition.absolutePath) else { return nil }
        guard let label = try DiskLabel.load(from: path) else {
            throw RebuildDiskError.noLabel(path)
        }
        guard label.isStandalone else { throw RebuildDiskError.ofCluster(path) }
        return label.cluster
    }

    /// The labels of the disks that the operator has named.
    static func check(_ given: [String], for owner: DiskOwner) throws -> [(
        path: String, label: DiskLabel
    )] {
        var labels: [(path: String, label: DiskLabel)] = []
        for path in try given.map(DiskAddition.absolutePath) {
            let others = owner.paths.filter { $0 != path } + labels.map(\.path)
            try DiskAddition.checkPlace(of: path, besides: [owner.dataDirectory] + others)
            guard let label = try DiskLabel.load(from: path) else {
                throw RebuildDiskError.noLabel(path)
            }
            guard label.isStandalone || label.cluster == owner.cluster else {
                throw RebuildDiskError.ofCluster(path)
            }
            guard label.cluster == owner.cluster || (try? PeerID(owner.cluster)) != nil else {
                throw DiskError.otherCluster(path, label)
            }
            labels.append((path, label))
        }
        // The records of two daemons cannot be ordered.
        var daemons = Set(labels.map(\.label.cluster)).subtracting([owner.cluster])
        if try !FileSystem.loadNames(ifPresent: owner.dataDirectory + "/roots").isEmpty
            || owner.paths.contains(where: {
                (try? DiskLabel.load(from: $0))?.cluster == owner.cluster
            })
        {
            daemons.insert(owner.cluster)
        }
        guard daemons.count <= 1 else { throw RebuildDiskError.severalDaemons(daemons.sorted()) }
        return labels
    }

    private mutating func take(_ found: DiskLabel, at path: String, for owner: DiskOwner) throws {
        var label = found
        if label.owner != owner.peer {
            (label.owner, label.epoch) = (owner.peer, label.epoch + 1)
            try label.save(to: path)
        }
        joins.append(
            DiskJoin(
                disk: label.id, owner: owner.peer, storageID: label.storageID, path: path,
                epoch: Int(clamping: label.epoch),
                capacityByteCount: try FileSystem.loadSpace(path).totalByteCount))
    }
}

enum RebuildDiskError: Error, CustomStringConvertible {
    case unusable(any Error)
    case noDisks
    case noLabel(String)
    case ofCluster(String)
    case severalDaemons([String])
    var description: String {
        switch self {
        case .unusable(let error):
            "\(error). If the disk is lost, repeat the command with --skip-missing-disks"
        case .noDisks:
            "this daemon had disks, but storage.disks is empty; name each with --disk, or, if all "
                + "are lost, add --skip-missing-disks"
        case .noLabel(let path):
            "\(path) has no \(DiskLabel.fileName); mount the disk, or omit it if it is lost"
        case .ofCluster(let path):
            "\(path) is a disk of a cluster; add it to a server with ingestd disks add, or recover the "
                + "cluster with ingestd init --adopt --cluster --secret-file FILE"
        case .severalDaemons(let ids):
            "the disks and the data directory have data of different daemons "
                + "(\(ids.joined(separator: ", "))); rebuild each in its own, new data directory"
        }
    }
}

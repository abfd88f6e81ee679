import ClusterCore
import Multiformats
import PeerRuntime
import PosixIO
import Recovery
import ShardStorage

extension DiskSettings {
    init(
        _ configuration: DaemonConfiguration, peer: PeerID, segments: SegmentPool,
        keys: @escaping @Sendable () -> KeyStatus
    ) throws {
        self.init()
        self.keys = keys
        if let device = try FileSystem.loadStatus(configuration.dataDirectory)?.device {
            directoryEncryption = DiskEncryption(device: device)
        }
        cluster = configuration.clusterName(of: peer)
        paths = configuration.disks.paths
        loadPaths = { try configuration.loadDiskPaths() }
        failureDomain = { configuration.failureDomain }
        storesShards = configuration.storesShards
        disableShards = { try NoShardsMarker(in: configuration.dataDirectory).save() }
        self.segments = segments
        takeIn = LateHolder.takeIn
        server = configuration.server
        shared = configuration.sharedSettings
    }
}

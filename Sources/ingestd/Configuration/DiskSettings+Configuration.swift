import ClusterCore
import Multiformats
import ShardStorage

extension DiskSettings {
    init(_ configuration: DaemonConfiguration, peer: PeerID, segments: SegmentPool) {
        self.init()
        cluster = configuration.clusterName(of: peer)
        paths = configuration.disks.paths
        loadPaths = { try configuration.loadDiskPaths() }
        failureDomain = { configuration.failureDomain }
        storesShards = configuration.storesShards
        disableShards = { try NoShardsMarker(in: configuration.dataDirectory).save() }
        self.segments = segments
    }
}

import ClusterCore
import IngestAPI
import Multiformats
import Recovery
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
        takeIn = LateHolder.takeIn
        server = configuration.server
        defaultRedundancy =
            configuration.erasure?.description ?? configuration.copyCount.counting("replica")
    }
}
